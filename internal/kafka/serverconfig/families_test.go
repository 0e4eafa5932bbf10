package serverconfig

import "testing"

func TestAListenerOnAllAddressesServesIPv6UnlessItsJVMPrefersIPv4(t *testing.T) {
	const (
		environment = "KAFKA_LISTENERS=SSL://0.0.0.0:9093\n"
		strimzi     = "jvmOptions: {javaSystemProperties: [{name: java.net.preferIPv4Stack, value: 'true'}]}"
	)
	for text, want := range map[string]bool{
		environment: true,
		environment + "KAFKA_OPTS=" + IPv4OnlyOption:                                                          false,
		environment + "JAVA_TOOL_OPTIONS=" + IPv4OnlyOption + "\nKAFKA_OPTS=-Djava.net.preferIPv4Stack=false": true,
		composeWith("-Xmx1g", ""):                 true,
		composeWith("-Xmx1g "+IPv4OnlyOption, ""): false,
		kafkaResourceWith(""):                     true,
		kafkaResourceWith(strimzi):                false,
		kafkaResourceWith(strimzi) + nodePool("shop", "roles: [broker]") + nodePool("shop", "roles: [broker], jvmOptions: {-Xmx: 1g}"): true,
	} {
		file, err := Parse("broker.yaml", []byte(text), Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		c, err := FromFile("broker.yaml", file, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := ServesIPv6(c); got != want {
			t.Errorf("ServesIPv6 = %t, want %t for:\n%s", got, want, text)
		}
	}
}

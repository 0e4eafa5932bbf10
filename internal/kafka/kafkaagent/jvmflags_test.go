package kafkaagent

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
)

func TestTheLastValueOfAFlagWins(t *testing.T) {
	files := map[string]string{
		"on": "-XX:+F", "off": "-XX:-F", "flags": "# -F\n+F", "none": "", "nested": "-XX:VMOptionsFile=to-flags", "to-flags": "-XX:Flags=flags",
		"commented": "-XX:+F # -XX:-F\r#-XX:-F", "quoted": `-XX:+F -Da="b -XX:-F" '-Dc=# d'`, "continued": "\"-XX:\\\r\n   +F\"",
		"open-quote": "-Da=\"b\n-XX:+F", "hash": "-Da=#b -XX:+F",
	}
	read := func(name string) (string, error) {
		if text, ok := files[name]; ok {
			return text, nil
		}
		return "", fs.ErrNotExist
	}
	for _, c := range []struct {
		args, variable string
		want           bool
	}{
		{"-XX:+F -XX:-F", "", false},
		{"-XX:-F", "JAVA_TOOL_OPTIONS=-XX:+F", false},
		{"-XX:-F", "JDK_JAVA_OPTIONS=-XX:+F", false},
		{"-XX:-F", "_JAVA_OPTIONS=-Da='b c' \"-XX:+F\"", true},
		{"", "KAFKA_OPTS=-XX:+F", false},
		{"@off @on @@literal", "", true},
		{"-XX:-F -XX:Flags=flags", "", false},
		{"-XX:Flags=flags -XX:Flags=none", "", false},
		{"@nested", "", true},
		{"@commented", "", true},
		{"@quoted", "", true},
		{"@continued", "", true},
		{"@open-quote", "", true},
		{"-XX:VMOptionsFile=hash", "", true},
	} {
		if flags, err := jvmFlags(strings.Fields(c.args), []string{c.variable}, read); err != nil || flags["F"] != c.want {
			t.Errorf("jvmFlags(%q, %q) = %v, %v, want F %v", c.args, c.variable, flags, err, c.want)
		}
	}
	for _, args := range [][]string{{"@missing"}, {"-XX:Flags=missing"}, {"-XX:VMOptionsFile=missing"}, slices.Repeat([]string{"@on"}, maxOptionFiles+1)} {
		if _, err := jvmFlags(args, nil, read); err == nil {
			t.Errorf("jvmFlags(%q) gives no error", args)
		}
	}
}

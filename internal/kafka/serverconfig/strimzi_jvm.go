package serverconfig

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// readOtherOptions reads jvmOptions apart from -Xmx. MaxRAMPercentage gives no heap: whether it replaces Strimzi's own
// share depends on the operator's version, which the file does not have.
func (r *Resources) readOtherOptions(jvm kubefile.Node) {
	for key, option := range jvm.Members() {
		if key != "-Xmx" {
			r.checkUnread(option.Place(), key)
		}
	}
	for _, property := range jvm.Get("javaSystemProperties").Items() {
		if property.Get("name").Text() == ipv4StackProperty {
			r.ipv4Only = strings.EqualFold(property.Get("value").Text(), "true")
		}
	}
	r.readXXOptions(jvm.Get("-XX"))
}

// readXXOptions reads jvmOptions.-XX, which the operator writes to KAFKA_JVM_PERFORMANCE_OPTS. Only some of its versions
// write the shares of memory there too.
func (r *Resources) readXXOptions(options kubefile.Node) {
	hasOnlyShares := true
	for flag, value := range options.Members() {
		r.collector.lacksDefault = true
		hasOnlyShares = hasOnlyShares && (flag == "MaxRAMPercentage" || flag == "InitialRAMPercentage")
		option := "-XX:" + flag + "=" + value.Text()
		if sign, isSwitch := map[string]string{"true": "+", "false": "-"}[strings.ToLower(value.Text())]; isSwitch {
			option = "-XX:" + sign + flag
		}
		r.noteOption(value.Place(), option)
		r.checkUnread(value.Place(), option)
	}
	if r.collector.lacksDefault && hasOnlyShares {
		r.collector.mayHaveG1 = "some versions of the operator keep Kafka's G1 beside " + options.Place()
	}
}

// readPoolJVMs reads what decides the collector of each pool of brokers, and checks that they have the same options.
func (r *Resources) readPoolJVMs(pools []kubefile.Node, resource kubefile.Node) {
	kafka := resource.Get("spec", "kafka")
	var shared kubefile.Node
	if !isV1(resource) {
		shared = kafka.Get("resources")
	}
	r.StatesJVM = true
	for i, pool := range pools {
		own := poolResources(pool, kafka)
		if len(own.collector.cpus) == 0 { // ActiveProcessorCount replaces the limit
			limits := pool.Get("resources").Or(shared).Get("limits")
			own.collector.cpus = []Limit{strimziLimit(limits, "cpu", "1500m", parseCPUs)}
		}
		if i == 0 {
			r.collector = own.collector
			continue
		}
		r.otherPools = append(r.otherPools, own.collector)
		r.JVMOptionsErr = cmp.Or(r.JVMOptionsErr, own.JVMOptionsErr)
		if !slices.Equal(r.JVMOptions, own.JVMOptions) {
			r.JVMOptionsErr = fmt.Errorf("%s and %s: the brokers' node pools have different options under jvmOptions.-XX",
				pools[0].Place(), pool.Place())
		}
	}
}

// checkTemplate checks the variables that a template gives the broker's container.
func (r *Resources) checkTemplate(template kubefile.Node) {
	for _, variable := range template.Get("kafkaContainer", "env").Items() {
		name, value := variable.Get("name").Text(), variable.Get("value").Text()
		if name == performanceVariable {
			r.collector.lacksDefault = true
			if value == "" { // it may come from a ConfigMap
				r.collector.unread = variable.Place() + ": " + name + " has no value here"
			}
		}
		text := name + "=" + value
		r.checkUnread(variable.Place(), text)
		r.checkUnreadOption(variable.Place(), text)
	}
}

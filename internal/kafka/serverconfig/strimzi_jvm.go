package serverconfig

import (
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
	for flag, value := range jvm.Get("-XX").Members() {
		option := "-XX:" + flag + "=" + value.Text()
		if sign, isSwitch := map[string]string{"true": "+", "false": "-"}[value.Text()]; isSwitch {
			option = "-XX:" + sign + flag
		}
		r.noteOption(value.Place(), option)
		r.checkUnread(value.Place(), option)
	}
}

// checkTemplate checks the variables that a template gives the broker's container.
func (r *Resources) checkTemplate(template kubefile.Node) {
	for _, variable := range template.Get("kafkaContainer", "env").Items() {
		text := variable.Get("name").Text() + "=" + variable.Get("value").Text()
		r.checkUnread(variable.Place(), text)
		r.checkUnreadOption(variable.Place(), text)
	}
}

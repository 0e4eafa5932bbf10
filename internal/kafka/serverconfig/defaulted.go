package serverconfig

import (
	"regexp"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
)

// aboutConnections matches the tuning configs that limit connections, or decide who gets one.
var aboutConnections = regexp.MustCompile(`(\A|\.)(connections?|ssl|sasl)\.|\Asocket\.request\.max\.bytes\z`)

func hasUsableDefault(key string) bool {
	return keyclass.Of(key) == keyclass.Tuning && !aboutConnections.MatchString(key)
}

// WhyDefaulted returns why a lab has Kafka's default in place of the file's value of a key, or "".
func (f *File) WhyDefaulted(key string) string {
	unknown := f.Settings[key].Unknown
	switch {
	case unknown != "" && hasUsableDefault(key):
		return "the value is not known: " + unknown
	case f.IsOnlyForKafka3(key):
		return "Kafka 4 refuses the value"
	}
	return ""
}

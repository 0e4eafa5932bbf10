package serverconfig

import "github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"

// WhyDefaulted returns why a lab has Kafka's default in place of the file's value of a key, or "".
func (f *File) WhyDefaulted(key string) string {
	unknown := f.Settings[key].Unknown
	switch {
	case unknown != "" && keyclass.Of(key) == keyclass.Tuning:
		return "the value is not known: " + unknown
	case f.IsOnlyForKafka3(key):
		return "Kafka 4 refuses the value"
	}
	return ""
}

package broker

// IgnoredProperties returns, sorted, the keys that Apache Kafka reads and that this broker accepts without using them.
func IgnoredProperties(properties map[string]string) []string {
	return checking(properties, func(string) string { return "" }).load(false).Ignored
}

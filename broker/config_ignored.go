package broker

// IgnoredProperties returns the sorted keys that Apache Kafka reads and that brokerlab accepts but ignores.
func IgnoredProperties(properties map[string]string) []string {
	return newOfflineLoader(properties, func(string) string { return "" }).load(false).Ignored
}

package broker

// IgnoredProperties returns the sorted keys that Apache Kafka reads and that brokerlab accepts but ignores.
func IgnoredProperties(properties map[string]string) []string {
	const strict = false
	noLocation := func(string) string { return "" }
	return newOfflineLoader(properties, noLocation).load(strict).Ignored
}

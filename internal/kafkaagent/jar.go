package kafkaagent

// Jar returns the agent's jar.
func Jar() []byte { return nil }

// Package kafkaagent lists the connections of a running, unmodified Apache Kafka through a read-only Java agent.
//
// The agent enters the JVM once, by -javaagent with the bytes of [Jar] or by [Connect] with [Options.Attach], and stays
// until the JVM ends. [Agent.List] exchanges two short-lived files with it in the JVM's /tmp. The package opens no network
// port and sends no signal: jattach or jcmd does the attach handshake, after checks that the process survives it.
// Everything that is read from the process is untrusted and bounded. docs/internals/agent.md has the details.
package kafkaagent

// Package kafkaagent lists the connections of a running, unmodified Apache Kafka through a read-only Java agent.
//
// The agent is loaded once, either at startup by -javaagent with the bytes of [Jar], or later by [Connect] with
// [Options.Attach]. It stays until the JVM exits. [Agent.List] communicates with it through two short-lived files in
// the JVM's /tmp. The package opens no network port and sends no signal itself. It leaves the attach handshake to
// jattach or jcmd, after checking that the handshake will not harm the process. Everything that is read from the
// process is treated as untrusted and limited in size. docs/internals/agent.md has the details.
package kafkaagent

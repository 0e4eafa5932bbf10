package kafkaagent

import _ "embed" // for go:embed

//go:generate go run ../../dev/jargen agent.jar

//go:embed agent.jar
var jar string

// version is in the name of the agent's Java package, its thread and its files. A JVM cannot unload an agent, so a released
// agent that changes gets the next version, here and in Agent.java, and is loaded beside the old one.
const version = "v1"

// MinJava is the oldest Java that can load the agent. An older JVM does not start with it as -javaagent.
const MinJava = 11

// Jar returns the agent. It works as -javaagent:FILE, without arguments.
func Jar() []byte { return []byte(jar) }

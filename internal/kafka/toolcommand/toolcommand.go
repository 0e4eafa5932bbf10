// Package toolcommand writes the shell commands of Kafka's tools that brokerlab prints for a user to run.
package toolcommand

import (
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Tool is the name of one of Kafka's scripts.
type Tool string

// The tools whose commands are printed.
const (
	ACLs            Tool = "kafka-acls.sh"
	Configs         Tool = "kafka-configs.sh"
	ConsoleProducer Tool = "kafka-console-producer.sh"
)

// Variables belongs once beside the commands that have no [Command.Servers] and no [Command.Config].
const Variables = "Set BOOTSTRAP to HOST:PORT, and for TLS or SASL set COMMAND_CONFIG to a client.properties file."

// ConfigVariable takes the place of [Variables] where the bootstrap servers are known.
const ConfigVariable = "For TLS or SASL, set COMMAND_CONFIG to a client.properties file."

// Command is one call of a tool.
type Command struct {
	Tool    Tool
	Servers string // the bootstrap servers; "" takes them from the variable BOOTSTRAP
	Config  string // the path of a client's properties; "" takes it from COMMAND_CONFIG, if that variable is set
	// Arguments are shell text, in which the caller has quoted all values. Each element can have a line of its own.
	Arguments []string
	Before42  bool // the tool is older than Kafka 4.2, whose console producer is the first to take --command-config
}

// Line returns the command in one line.
func (c Command) Line() string { return c.join(" ") }

// Lines returns the command in several short lines.
func (c Command) Lines() string { return c.join(" \\\n  ") }

func (c Command) join(separator string) string {
	servers := `"$BOOTSTRAP"`
	if c.Servers != "" {
		servers = textfmt.ShellQuote(c.Servers)
	}
	flag := "--command-config"
	if c.Tool == ConsoleProducer && c.Before42 {
		flag = "--producer.config"
	}
	config := `${COMMAND_CONFIG:+` + flag + `="$COMMAND_CONFIG"}` // one word or none, also in zsh
	if c.Config != "" {
		config = flag + " " + textfmt.ShellQuote(c.Config)
	}
	start := []string{string(c.Tool) + " --bootstrap-server " + servers, config}
	return strings.Join(append(start, c.Arguments...), separator)
}

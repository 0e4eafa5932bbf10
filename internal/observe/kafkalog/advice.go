package kafkalog

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/toolcommand"
)

// CredentialsWarning belongs wherever a logger is advised. Kafka logs the body of AlterUserScramCredentials, from which a SCRAM
// client derives its proof.
const CredentialsWarning = "The request log (" + RequestLogger + ") holds credentials, such as salted SCRAM passwords.\n" +
	"Protect that file, and do not attach it to a report."

// enableHint is in paragraphs, so that help can fold the prose and keep the commands. Its lines fit a terminal with an indent of 4.
const enableHint = `To log at DEBUG, use these commands on each broker, and with --bootstrap-controller on each
controller. Use a super user for controllers, because they also check CLUSTER_ACTION.
The node then logs every request, which can fill its disk and slow it down.
` + toolcommand.Variables + `
Set NODE_ID to the node's ID.

  # Read the current level.
  %s
  # Switch to DEBUG.
  %s
  # Afterwards, restore the level that you read. Kafka ships with %s.
  %s

`

// EnableHint says, in several lines, how to switch [AuthorizerLogger] or [RequestLogger] to DEBUG on a running node and
// back, and what the risks are.
func EnableHint(logger string) string {
	command := func(action string) string {
		const entity = `--entity-type broker-loggers --entity-name "$NODE_ID"`
		c := toolcommand.Command{Tool: toolcommand.Configs, Arguments: []string{entity, action}}
		return strings.ReplaceAll(c.Lines(), "\n", "\n  ")
	}
	shipped := "INFO"
	if logger == RequestLogger {
		shipped = "WARN"
	}
	read := command("--describe | grep -F " + logger + "=")
	set := "--alter --add-config " + logger + "="
	return fmt.Sprintf(enableHint, read, command(set+Debug), shipped, command(set+shipped)) + CredentialsWarning
}

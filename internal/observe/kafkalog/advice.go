package kafkalog

import "fmt"

// CredentialsWarning belongs wherever a logger is advised. Kafka logs the body of AlterUserScramCredentials, from which a SCRAM
// client derives its proof.
const CredentialsWarning = "The request log (" + RequestLogger + ") holds credentials, such as salted SCRAM passwords.\n" +
	"Protect that file, and do not attach it to a report."

// enableHint is in paragraphs, so that help can fold the prose and keep the commands. Its lines fit a terminal with an indent of 4.
const enableHint = `To log at DEBUG, use these commands on each broker, and with --bootstrap-controller on each
controller. Use a super user for controllers, because they also check CLUSTER_ACTION.
The node then logs every request, which can fill its disk and slow it down.

  # Read the current level.
  %[1]s --describe | grep -F %[2]s=
  # Switch to DEBUG.
  %[1]s --alter --add-config %[2]s=DEBUG
  # Afterwards, restore the level that you read. Kafka ships with %[3]s.
  %[1]s --alter --add-config %[2]s=%[3]s

`

// EnableHint says, in several lines, how to switch [AuthorizerLogger] or [RequestLogger] to DEBUG on a running node and back, and
// what the risks are.
func EnableHint(logger string) string {
	const command = "kafka-configs.sh --bootstrap-server HOST:PORT --command-config FILE --entity-name NODE_ID \\\n" +
		"    --entity-type broker-loggers"
	shipped := "INFO"
	if logger == RequestLogger {
		shipped = "WARN"
	}
	return fmt.Sprintf(enableHint, command, logger, shipped) + CredentialsWarning
}

package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

func newKafkaAgent(env cli.Env) *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:   "agent --output FILE",
		Short: "Write the Java agent that lists Kafka's connections",
		Long: `Write the jar of the read-only Java agent that brokerlab connections list --pid PID --attach uses. Add
-javaagent:FILE to Kafka's KAFKA_OPTS, and --attach finds the agent in the JVM and loads nothing. Use this where dynamic
agent loading is disabled or not wanted. The agent opens no network port and changes no class.

Kafka must run on Java 11 or later: an older JVM does not start with the agent.

An existing file is replaced atomically, so a JVM that has it open is not affected. A file that cannot be replaced,
such as a mount point or one in a read-only directory, is refused.`,
		Example: "  brokerlab kafka agent --output brokerlab-agent.jar",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if output == "" {
				return cli.Misused(c, errors.New("--output needs the name of a file"))
			}
			return writeAgent(env, output)
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "", "the `FILE` to write")
	return c
}

// writeAgent writes the JAR of the Java agent to the path output. Unless output is a stream, it then prints how to add
// the agent to Kafka.
func writeAgent(env cli.Env, output string) error {
	if err := cli.CheckOutputPath("--output", output); err != nil {
		return err
	}
	_, statErr := os.Stat(output)
	isNewFile := statErr != nil
	path, err := filepath.Abs(output)
	if err == nil {
		err = cli.OutputError("--output", output, outfile.Replace(output, kafkaagent.Jar(), 0o644))
	}
	if err == nil && isNewFile {
		err = os.Chmod(output, 0o644) //nolint:gosec // make a new file readable regardless of the umask, because Kafka usually runs as another user
	}
	if err != nil || outfile.IsStream(output) {
		return err
	}
	_, err = fmt.Fprintf(env.Stdout, "Add to Kafka's KAFKA_OPTS: -javaagent:%s\nKafka must run on Java %d or later: an older JVM does not start with it.\n",
		path, kafkaagent.MinJava)
	return err
}

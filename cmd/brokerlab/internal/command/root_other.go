//go:build !linux

package command

import (
	"runtime"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// rootExample has only commands that work without Linux.
const rootExample = `  # The three jobs need Linux; brokerlab run --help says how to get it. These work here:
  brokerlab limits show --bootstrap-server localhost:9092
  brokerlab acls lint --bootstrap-server localhost:9092`

// systemCommands returns stubs for the subcommands that need Linux. Each explains that it cannot run here.
func systemCommands() []func(cli.Env) *cobra.Command {
	var all []func(cli.Env) *cobra.Command
	for _, c := range [][2]string{
		{"broker", "Run a Kafka broker"},
		{"engine", "Serve topics and metadata for several brokers"},
		{"bench", "Benchmark a Kafka broker"},
		{"lab", "Build and operate network labs with brokers and client subnets"},
		{"check", "Check a lab file's expected ACL decisions in a lab or on a cluster"},
		{"run", "Run built-in suites or scenario files against a broker in a lab"},
		{"fleet", "Run thousands of clients from several machines"},
		{"kernel", "Count connections in the kernel"},
		{"doctor", "Check which kernel features are available"},
	} {
		all = append(all, func(cli.Env) *cobra.Command { return needsLinux(c[0], c[1]) })
	}
	return all
}

// needsLinux returns a stub for a command that cannot run on this system. It accepts any arguments, so that every use
// of it gets the same error.
func needsLinux(name, short string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              short + " (needs Linux)",
		Long:               linuxOnly(name),
		DisableFlagParsing: true,
		RunE:               func(*cobra.Command, []string) error { return cli.Usage(linuxOnly(name)) },
	}
}

func linuxOnly(name string) string {
	return "brokerlab " + name + " needs Linux: it uses namespaces, epoll and eBPF, which " + runtime.GOOS + ` does not have.
The Vagrantfile in the source tree starts a suitable Linux machine:

  git clone https://github.com/brokerlab/brokerlab && cd brokerlab
  vagrant up && vagrant ssh -c 'cd /vagrant && make demo'`
}

// runRootless does nothing: only Linux has labs.
func runRootless() (status int, done bool) { return 0, false }

//go:build linux

package bench

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
)

// evictionGuard is the flag --allow-eviction of the commands that load a broker outside a lab.
type evictionGuard struct{ allow bool }

func (g *evictionGuard) addFlags(c *cobra.Command) {
	c.Flags().BoolVar(&g.allow, "allow-eviction", false,
		"load a broker that may then disconnect other clients to stay within max.connections, or whose configs cannot be read; --yes does not imply it")
}

func (g *evictionGuard) apply(env cli.Env, o *connbench.Options) {
	o.RefuseEviction = !g.allow
	o.Warn = func(text string) { warn(env, text) }
}

func warn(env cli.Env, text string) {
	if cli.IsTerminal(env.Stderr) {
		fmt.Fprint(env.Stderr, "\r\x1b[K") // the progress line
	}
	fmt.Fprintln(env.Stderr, textfmt.Fold("brokerlab: warning: "+textfmt.Printable(text), textfmt.TableWidth))
}

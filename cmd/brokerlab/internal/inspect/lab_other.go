//go:build !linux

package inspect

import (
	"context"
	"io"
	"runtime"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// labSubnets are none: only Linux has labs.
func labSubnets(string) []labSubnet { return nil }

func (*labOptions) connect(context.Context, io.Writer, *cli.BootstrapOptions) (*labConnection, error) {
	return nil, cli.Usage("--lab needs Linux, and this is " + runtime.GOOS + ": use --bootstrap-server")
}

// kafkaOfLab returns no nodes, and leaves the error to [labOptions.connect].
func (*connectionsOptions) kafkaOfLab(cli.Env) (*kafkaSource, error) { return nil, nil } //nolint:nilnil // as on Linux without Kafka

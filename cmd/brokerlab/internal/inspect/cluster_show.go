package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// NewCluster returns the command brokerlab cluster.
func NewCluster(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "cluster",
		Short: "Show brokers and their metadata status",
		Long: `Show the brokers of a cluster and their position in the shared metadata log, which holds ACLs, users, configs, quotas
and features.`,
		Example: "  brokerlab cluster show --bootstrap-server localhost:9092",
		Args:    cobra.NoArgs,
	}
	c.AddCommand(newClusterShow(env))
	return c
}

// clusterOptions holds the flags of brokerlab cluster show.
type clusterOptions struct {
	cli.BootstrapOptions

	hash   bool
	format cli.Format
}

func newClusterShow(env cli.Env) *cobra.Command {
	var o clusterOptions
	c := &cobra.Command{
		Use:   "show (--bootstrap-server host:port | --lab LAB)",
		Short: "Show each broker with its state, metadata offset and hash",
		Long: `Show the brokers of a cluster with their advertised listeners and supported levels of metadata.version. STATE is one of:

  live       registered, and follows the metadata log
  cut off    responds, but cannot reach the metadata log; it serves with the metadata that it has
  fenced     not advertised to clients; it has stopped, could not reach the log for longer than
             broker.session.timeout.ms, or is a proxy whose Kafka broker is down
  no answer  registered, but does not respond

OFFSET is the next log entry that the broker will apply. LAG is the number of entries that another broker has seen and
this one has not applied. HASH covers all metadata: brokers at the same offset have the same hash.

Needs brokerlab's broker, and DESCRIBE on the cluster. Exit status: 0 if every broker responded, otherwise 1. Errors of single brokers,
including fenced ones, go to standard error, and the results of the others are still printed.`,
		Example: `  brokerlab cluster show --bootstrap-server localhost:9092
  brokerlab cluster show --bootstrap-server localhost:9092 --format json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
				responses, err := cl.DescribeMetadata(ctx, admin.MetadataFilter{Hash: o.hash})
				return cli.PrintResponses(env, err, func() error { return o.printCluster(env.Stdout, responses, err) })
			})
		},
	}
	o.Kafka = target.NoKafka
	cli.AddBootstrap(c, &o.BootstrapOptions)
	c.Flags().BoolVar(&o.hash, "hash", true, "request a hash of each broker's metadata (about a second per million ACLs)")
	cli.AddFormat(c, &o.format)
	return c
}

// jsonCluster is the output of cluster show --format json. Errors lists the brokers that failed.
type jsonCluster struct {
	ClusterID string              `json:"clusterId"`
	Level     int16               `json:"metadataVersion"` // the finalized level of metadata.version
	LevelName string              `json:"metadataVersionName"`
	Brokers   []jsonClusterBroker `json:"brokers"`
	Errors    []cli.JSONError     `json:"errors"`
}

// jsonClusterBroker describes one broker. Offset and the fields after it come from the broker's own response, and are
// null if it did not respond.
type jsonClusterBroker struct {
	NodeID int32   `json:"nodeId"`
	State  string  `json:"state"` // "live", "cut off", "fenced" or "no answer"
	Rack   *string `json:"rack"`
	// Epoch is the broker epoch of its registration, or -1 if the broker does not share a metadata log with others.
	Epoch       int64                 `json:"epoch"`
	Incarnation string                `json:"incarnation"`
	MinLevel    int16                 `json:"minMetadataVersion"`
	MaxLevel    int16                 `json:"maxMetadataVersion"`
	Listeners   []jsonClusterListener `json:"listeners"`
	Offset      *int64                `json:"offset"`
	Lag         *int64                `json:"lag"`
	Hash        *string               `json:"hash"`
	Connected   *bool                 `json:"connected"` // the broker's last request to the metadata log succeeded
	Since       *string               `json:"since"`     // when the broker last got a response from the metadata log
}

type jsonClusterListener struct {
	Name     string `json:"name"`
	Protocol string `json:"securityProtocol"`
	Host     string `json:"host"`
	Port     int32  `json:"port"`
}

// mergeResponses combines the brokers' responses into one view of the cluster. The list of brokers comes from the
// broker that has read the metadata log furthest. The status of each broker comes from that broker's own response.
func mergeResponses(responses []*protocol.DescribeMetadataResponse) jsonCluster {
	cluster := jsonCluster{Brokers: []jsonClusterBroker{}}
	if len(responses) == 0 {
		return cluster
	}
	newest := slices.MaxFunc(responses, func(a, b *protocol.DescribeMetadataResponse) int { return cmp.Compare(a.Offset, b.Offset) })
	logEnd := newest.Offset
	for _, resp := range responses {
		logEnd = max(logEnd, resp.End)
	}
	cluster.ClusterID = newest.ClusterID
	cluster.Level = newest.Level
	cluster.LevelName = feature.Name(newest.Level)
	for i := range newest.Brokers {
		cluster.Brokers = append(cluster.Brokers, brokerToJSON(&newest.Brokers[i], responses, logEnd))
	}
	return cluster
}

// brokerToJSON combines a broker's registration with its own response, if there is one. logEnd is the end offset of the
// metadata log, from which the lag is computed.
func brokerToJSON(registration *protocol.DescribeMetadataResponseBroker, responses []*protocol.DescribeMetadataResponse, logEnd int64) jsonClusterBroker {
	row := jsonClusterBroker{
		NodeID: registration.NodeID, Rack: registration.Rack, Epoch: registration.Epoch, Incarnation: registration.Incarnation, MinLevel: registration.MinLevel, MaxLevel: registration.MaxLevel,
		Listeners: []jsonClusterListener{}, State: "no answer",
	}
	for _, l := range registration.Listeners {
		row.Listeners = append(row.Listeners, jsonClusterListener{Name: l.Name, Protocol: l.SecurityProtocol, Host: l.Host, Port: l.Port})
	}
	if registration.Fenced {
		row.State = "fenced"
	}
	i := slices.IndexFunc(responses, func(resp *protocol.DescribeMetadataResponse) bool { return resp.NodeID == registration.NodeID })
	if i < 0 {
		return row
	}
	resp := responses[i]
	row.Offset = &resp.Offset
	row.Lag = new(logEnd - resp.Offset)
	row.Hash = resp.Hash
	row.Connected = &resp.Connected
	row.Since = textfmt.Timestamp(resp.Since)
	switch {
	case resp.Fenced || registration.Fenced:
		row.State = "fenced"
	case !resp.Connected:
		row.State = "cut off"
	default:
		row.State = "live"
	}
	return row
}

// printCluster writes the state of the cluster as JSON or as a table of brokers. err holds the errors of the brokers
// that failed, and appears only in the JSON.
func (o *clusterOptions) printCluster(w io.Writer, responses []*protocol.DescribeMetadataResponse, err error) error {
	cluster := mergeResponses(responses)
	if o.format == cli.FormatJSON {
		cluster.Errors = cli.JSONErrors(err)
		return cli.PrintJSON(w, cluster)
	}
	if len(responses) == 0 {
		return nil
	}
	var text strings.Builder
	fmt.Fprintf(&text, "cluster %s, metadata.version %s\n\n", cluster.ClusterID, cluster.LevelName)
	rows := [][]string{{"BROKER", "STATE", "LISTENERS", "RACK", "LEVELS", "OFFSET", "LAG", "HASH"}}
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		row := []string{
			strconv.Itoa(int(b.NodeID)), b.State, "", optionalCell(b.Rack, textfmt.Printable), feature.Name(b.MinLevel) + "…" + feature.Name(b.MaxLevel),
			optionalCell(b.Offset, formatInt), optionalCell(b.Lag, formatInt), optionalCell(b.Hash, shortHash),
		}
		for j, l := range b.Listeners {
			if j > 0 { // each further listener gets a row of its own, with the other cells empty
				rows = append(rows, row)
				row = make([]string, len(row))
			}
			const listenersColumn = 2
			row[listenersColumn] = textfmt.Printable(l.Name + "://" + net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
		}
		rows = append(rows, row)
	}
	textfmt.Columns(&text, rows, 0)
	_, err = io.WriteString(w, text.String())
	return err
}

// optionalCell formats v for a table. It returns a dash if v is nil.
func optionalCell[T any](v *T, format func(T) string) string {
	if v == nil {
		return textfmt.Unknown
	}
	return format(*v)
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

// shortHash returns the first 12 characters of a hash, which are enough to distinguish hashes.
func shortHash(hash string) string {
	const length = 12
	return hash[:min(length, len(hash))]
}

package inspect

import (
	"context"
	"errors"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// source is where connections come from: brokers that answer requests, Kafka processes on this machine, or in a lab both.
type source struct {
	brokers   func(context.Context, askBrokers) error // nil: none
	kafka     *kafkaSource                            // nil: none
	clientIDs bool                                    // counting needs them
}

// askBrokers sends requests to the brokers of a cluster.
type askBrokers = func(context.Context, *admin.Client) error

// source returns what the command line names. Each read connects to the brokers anew.
func (o *connectionsOptions) source(env cli.Env) *source {
	s := &source{kafka: o.kafka, clientIDs: o.groupBy == groupClientID}
	if o.kafka == nil || o.kafka.mixed {
		s.brokers = func(ctx context.Context, ask askBrokers) error { return o.WithCluster(ctx, env, ask) }
	}
	return s
}

// read calls ask for the brokers, and returns the rows of Kafka. The errors are as those of [admin.Client.ListClientConnections].
func (s *source) read(ctx context.Context, f admin.DescribeFilter, ask askBrokers) ([]kafkaRow, error) {
	var asked error
	if s.brokers != nil {
		asked = s.brokers(ctx, ask)
	}
	if s.kafka == nil {
		return nil, asked
	}
	s.kafka.listed = nil
	if target.Nobody(asked) {
		return nil, asked
	}
	rows, err := s.kafka.rows(ctx, f)
	if target.Nobody(err) {
		return nil, err
	}
	return rows, errors.Join(asked, err)
}

// openAndClosed returns the open connections for counting, and the brokers' history of closed ones. Kafka keeps no such history.
func (s *source) openAndClosed(ctx context.Context, f admin.DescribeFilter, since admin.ClosedFilter) (
	open []member, closed []*protocol.DescribeClosedConnectionsResponse, _ error,
) {
	rows, err := s.read(ctx, f, func(ctx context.Context, cl *admin.Client) (err error) {
		if open, err = openMembers(ctx, cl, f, s.clientIDs); !target.Nobody(err) {
			closed, err = closedBeside(ctx, cl, since, err)
		}
		return err
	})
	if len(s.kafkaNodes()) > 0 {
		s.kafka.noteCounts()
	}
	for i := range rows {
		row := listedOf(&rows[i].Connection)
		row.ConnectionID = "socket " + strconv.FormatUint(uint64(rows[i].Inode), 10) // a socket has an ID only while it has a channel
		open = append(open, memberOf(&row, nil))
	}
	return open, closed, err
}

// kafkaNodes returns the IDs of the Kafka processes that the last read listed.
func (s *source) kafkaNodes() (ids []int32) {
	if s.kafka != nil {
		for i := range s.kafka.listed {
			ids = append(ids, s.kafka.listed[i].NodeID)
		}
	}
	return ids
}

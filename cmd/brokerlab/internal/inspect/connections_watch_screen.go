package inspect

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// connectionsScreen is what connections watch shows in a terminal.
type connectionsScreen struct {
	w         *cli.Watcher
	cluster   *target.Cluster // nil if only Kafka processes are listed
	listeners listenerScreen

	limits []*protocol.DescribeLimitsResponse // of the last sample
	notes  []string                           // about limits that are missing from it
}

// readLimits reads the limits of the brokers that answered the listing. The counts are shown even if that fails.
func (s *connectionsScreen) readLimits(ctx context.Context, src *observe.Source, f admin.DescribeFilter, listed error) {
	s.limits, s.notes = nil, nil
	if s.cluster != nil {
		_ = s.cluster.Call(ctx, func(ctx context.Context) error {
			return target.FollowUp(ctx, s.cluster.Admin, f.Nodes, listed, func(nodes []int32) (err error) {
				if s.limits, err = s.cluster.Admin.DescribeLimits(ctx, admin.LimitsFilter{Listener: f.Listener, Addresses: 1, Nodes: nodes}); err != nil {
					s.notes = append(s.notes, "limits not known: "+textfmt.Printable(target.Flatten([]error{err})[0].Error()))
				}
				return nil
			})
		})
	}
	if len(src.Processes) > 0 {
		s.notes = append(s.notes, kafkaQueues(src.Listed)...)
	}
}

// kafkaQueues describes the clients that wait at Kafka processes. Reading Kafka's limits needs a connection, which a listing does not make.
func kafkaQueues(listed []*target.Listing) (notes []string) {
	for i := range listed {
		for _, l := range listed[i].Listeners {
			if l.Queue > 0 {
				notes = append(notes, fmt.Sprintf("%s: %d waiting in the accept queue of port %d (kernel)", cmp.Or(listed[i].Node, "Kafka"), l.Queue, l.Address.Port()))
			}
		}
	}
	return append(notes, "For the limits of Apache Kafka, use brokerlab limits watch.")
}

func (s *connectionsScreen) draw(o *connectionsOptions, ch *history.Change, all []*history.Group, total int) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s  %d connections  opened %s/s  closed %s/s\n", time.Now().UTC().Format(time.RFC3339), ch.Open, rate(ch, ch.Opened), rate(ch, ch.Closed))
	for _, note := range s.notes {
		text.WriteString(note + "\n")
	}
	if err := s.listeners.write(&text, s.limits); err != nil {
		return err
	}
	text.WriteByte('\n')
	if err := o.printGroupTable(&text, o.groupRows(view.GroupCounts, all), true); err != nil {
		return err
	}
	if len(all) < total {
		fmt.Fprintf(&text, "\n… %d of %d groups are selected (--limit)\n", len(all), total)
	}
	return s.w.Draw(text.String())
}

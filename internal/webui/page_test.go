package webui

import (
	"net/url"
	"testing"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

func TestEachFullLimitHasOneAlertThatNamesItsListeners(t *testing.T) {
	p := &page{}
	p.addAlerts(&observe.Broker{Name: "b", Listeners: []observe.Listener{
		{Name: "A", Full: "all=9", Waiting: observe.Exactly(2)},
		{Name: "OWN", Full: "own=5"},
		{Name: "B", Full: "all=9", Waiting: observe.Exactly(3)},
		{Name: "HIDDEN", Full: "all=9"},
		{Name: "FREE"},
	}}, []string{"HIDDEN"})
	gomega.NewWithT(t).Expect(p.Alerts).To(gomega.Equal([]alert{
		{Class: "full", Title: "A and B on b are full", Text: "New connections wait for all=9. Waiting now: 5."},
		{Class: "full", Title: "OWN on b is full", Text: "New connections wait for own=5."},
	}))
}

func TestOnlyABrokerThatKeepsTimelinesHasLinksToThem(t *testing.T) {
	for fields, want := range map[kafkalist.Fields]bool{kafkalist.BrokerFields: true, kafkalist.RunFields: false} {
		b := &observe.Broker{Name: "b", Fields: fields, Connections: []*observe.Row{{}}}
		v := newTableView(Brokers{}, &observe.Sample{Brokers: []*observe.Broker{b}}, nil)
		gomega.NewWithT(t).Expect(v.Rows).To(gomega.HaveExactElements(gomega.HaveField("Traced", want)))
	}
}

func TestGroupingByReasonOrCauseCountsOnlyClosedConnections(t *testing.T) {
	g := gomega.NewWithT(t)
	b := &observe.Broker{Name: "b", Fields: kafkalist.BrokerFields, Connections: []*observe.Row{{}}, Closed: &protocol.DescribeClosedConnectionsResponse{
		Connections: []protocol.DescribeClosedConnectionsResponseConnection{
			{ConnectionID: "1", Reason: "tls_failed", Failure: &protocol.ConnectionFailure{Cause: "certificate_expired"}},
		},
	}}
	for key, want := range map[string]string{"reason": "tls_failed", "cause": "certificate_expired"} {
		for _, closed := range []string{"", "true"} {
			v := newTableView(Brokers{}, &observe.Sample{Brokers: []*observe.Broker{b}}, url.Values{"group-by": {key}, "closed": {closed}})
			g.Expect(v.Rows).To(gomega.HaveLen(1))
			g.Expect(v.Rows[0].Cells[:2]).To(gomega.Equal([]string{want, "1"}))
		}
	}
}

package inspect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/internal/webui"
)

// The parts of a connection's page.
const (
	factsPart = iota
	timelinePart
	configPart
)

// detailQuery names a connection. One that was refused, or that only the kernel knows, has no ID.
func detailQuery(b *observe.Broker, id, address string, port int32) url.Values {
	query := url.Values{"node": {b.Node()}, "client-address": {address}, "client-port": {strconv.Itoa(int(port))}}
	if id != "" {
		query.Set("id", id)
	}
	return query
}

// detail is the page of one connection while it is put together.
type detail struct {
	webui.Detail

	broker      *observe.Broker
	id, address string
	port        int32
}

// SampleDetail implements [webui.Source.Detail] for a source that sends no requests.
func SampleDetail(sample *observe.Sample, query url.Values) (*webui.Detail, error) {
	d, err := detailOf(sample, query)
	if err != nil {
		return nil, err
	}
	d.note(timelinePart, "The timeline is not available here: it needs a request to a brokerlab broker.")
	d.note(configPart, "The configuration is not available here: it needs a request to a brokerlab broker.")
	return &d.Detail, nil
}

// Detail implements [webui.Source].
func (s *uiSource) Detail(ctx context.Context, sample *observe.Sample, query url.Values) (*webui.Detail, error) {
	d, err := detailOf(sample, query)
	if err != nil {
		return nil, err
	}
	if d.broker.Fields != observe.BrokerFields {
		d.note(timelinePart, "Apache Kafka keeps no timeline of a connection.")
		d.note(configPart, "Apache Kafka keeps no pushed configurations (KIP-1324).")
	} else if err := s.ask(ctx, d); err != nil {
		for _, part := range []int{timelinePart, configPart} {
			if p := &d.Parts[part]; len(p.Rows)+len(p.Notes) == 0 {
				d.note(part, "Unknown: "+err.Error())
			}
		}
	}
	return &d.Detail, nil
}

func detailOf(sample *observe.Sample, query url.Values) (*detail, error) {
	i := slices.IndexFunc(sample.Brokers, func(b *observe.Broker) bool { return b.Node() == query.Get("node") })
	port, err := strconv.ParseUint(query.Get("client-port"), 10, 16)
	if i < 0 || err != nil || port == 0 {
		return nil, errors.New("the URL names no connection of a broker that is shown: follow a link in the connection table")
	}
	d := &detail{broker: sample.Brokers[i], id: query.Get("id"), address: query.Get("client-address"), port: int32(port)}
	d.Title = net.JoinHostPort(textfmt.Shown(textfmt.ShortAddress(d.address)), strconv.Itoa(int(port))) + " to " + d.broker.Name
	d.Parts = []webui.Part{{ID: "facts", Title: "Connection"}, {ID: "timeline", Title: "Timeline"}, {ID: "config", Title: "Pushed configuration"}}
	if d.broker.Err != nil {
		d.note(factsPart, fmt.Sprintf("%s is stale: this is as of %s.", d.broker.Name, textfmt.Time(d.broker.Time.UnixMilli())))
	}
	for k := range d.broker.Connections {
		if r := &d.broker.Connections[k]; r.ConnectionID == d.id && r.ClientAddress == d.address && r.ClientPort == d.port {
			d.Parts[factsPart].Rows = factsOf(r)
			return d, nil
		}
	}
	d.note(factsPart, "It is not open in the latest sample.")
	return d, nil
}

func (d *detail) note(part int, text string) { d.Parts[part].Notes = append(d.Parts[part].Notes, text) }

// factsOf returns the known fields of a connection.
func factsOf(r *kafkalist.Row) [][]string {
	counters := countersOf(r)
	facts := [][]string{
		{"Connection ID", textfmt.Shown(r.ConnectionID)},
		{"State", textfmt.Shown(r.State)},
		{"Principal", textfmt.Shown(r.Principal)},
		{"Listener", textfmt.Shown(r.ListenerName)},
		{"Protocol", textfmt.Shown(r.SecurityProtocol)},
		{"Local address", r.Local.String()},
		{"Software", view.Software(r.SoftwareName, r.SoftwareVersion)},
		{"Client ID", shownClientID(r.ClientID)},
		{"Connected since", textfmt.Time(r.ConnectedSince)},
		{"Idle", counters[0]},
		{"In", counters[1]},
		{"Out", counters[2]},
		{"RTT", counters[3]},
	}
	if t := r.TLS; t != nil {
		facts = append(facts, []string{"TLS", textfmt.Shown(t.ProtocolVersion) + " " + textfmt.Shown(t.CipherSuite)},
			[]string{"Server name", textfmt.Shown(t.ServerName)},
			[]string{"Certificate", textfmt.Shown(t.PeerSubject)}, []string{"Certificate until", textfmt.Time(t.PeerNotAfter)})
	}
	if r.SASL != nil {
		facts = append(facts, []string{"SASL", textfmt.Shown(r.SASL.Mechanism)})
	}
	return slices.DeleteFunc(facts, func(fact []string) bool { return fact[1] == textfmt.Unknown })
}

// ask sends the requests of connections timeline and clients show over the connection that the page holds.
func (s *uiSource) ask(ctx context.Context, d *detail) error {
	if d.broker.Err != nil {
		return d.broker.Err
	}
	stored, _ := s.links.Load(d.broker.Name)
	link, _ := stored.(*brokerLink)
	cl := link.current()
	if cl == nil {
		return errors.New("there is no connection to the broker")
	}
	node, _, err := cl.Admin.PinSeed(ctx, cl.address)
	if err != nil {
		return err
	}
	f := admin.TimelineFilter{Address: &d.address, Port: d.port, Most: 1, Nodes: []int32{node}}
	if d.id != "" {
		f.ID = &d.id
	}
	a, err := only(cl.Admin.DescribeConnectionTimeline(ctx, f))
	if err != nil {
		return err
	}
	if len(a.Connections) == 0 {
		return errors.New("the broker's history does not have this connection")
	}
	c := &a.Connections[0]
	d.addTimeline(a, c)
	configs, err := only(cl.Admin.DescribeClientConfigs(ctx, admin.ClientConfigsFilter{Address: &d.address, Entries: true, Nodes: f.Nodes}))
	if errors.Is(err, kerr.UnsupportedVersion) {
		d.note(configPart, "This broker keeps no pushed configurations: that needs client.config.policy.class.name=store.")
		return nil
	} else if err != nil {
		return err
	}
	d.addConfig(linksOf([]*protocol.DescribeClientConfigsResponse{configs}), &admin.Connection{
		NodeID: node, DescribeConnectionsResponseConnection: protocol.DescribeConnectionsResponseConnection{
			ConnectionID: c.ConnectionID, Principal: c.Principal, ClientAddress: c.ClientAddress, ListenerName: c.ListenerName,
			SoftwareName: c.SoftwareName, SoftwareVersion: c.SoftwareVersion, ClientID: c.ClientID,
		},
	})
	return nil
}

func (d *detail) addTimeline(a *protocol.DescribeConnectionTimelineResponse, c *protocol.DescribeConnectionTimelineResponseConnection) {
	if len(c.Events) == 0 {
		return
	}
	const percent = 100
	p := &d.Parts[timelinePart]
	first, last := c.Events[0].At, c.Events[len(c.Events)-1].At
	scale := percent / float64(max(last-first, 1))
	p.Columns = []string{"After", "Event", "Source", "Detail"}
	p.Notes = []string{"From " + time.UnixMicro(first).UTC().Format("2006-01-02T15:04:05.000Z") + "."}
	before := first
	for i := range c.Events {
		e := &c.Events[i]
		p.Rows = append(p.Rows, []string{"+" + textfmt.Micros(max(e.At-first, 0)), textfmt.Shown(e.Name), textfmt.Shown(e.CountedBy), view.Happening(c, e, before)})
		p.Spans = append(p.Spans, webui.Span{Start: float64(before-first) * scale, Width: float64(max(e.At-before, 0)) * scale})
		before = e.At
	}
	if c.ClosedBy == "" {
		p.Notes[0] += " Still open; the last event was " + textfmt.Micros(max(a.Time-last, 0)) + " ago."
	}
	if text := view.FailureLines(failureOf(c.Reason, c.Failure)); text != "" {
		p.Notes = append(p.Notes, "Failure: "+strings.TrimSpace(text))
	}
}

func (d *detail) addConfig(links configLinks, c *admin.Connection) {
	from, k, exact := links.of(c)
	switch {
	case from == nil:
		d.note(configPart, "The broker has no configuration from this client.")
		return
	case !exact && from.ambiguous():
		d.note(configPart, links.text(c)+".")
		return
	}
	d.note(configPart, links.text(c)+". It is what the client reports about itself.")
	entries := slices.Clone(k.Entries)
	slices.SortFunc(entries, func(a, b protocol.DescribeClientConfigsResponseEntry) int { return strings.Compare(a.Key, b.Key) })
	p := &d.Parts[configPart]
	p.Columns = []string{"Key", "Value", "Origin"}
	var defaults [][]string
	for _, e := range entries {
		if e.Default {
			defaults = append(defaults, []string{textfmt.Shown(e.Key), textfmt.Shown(e.Value), "default"})
		} else {
			p.Rows = append(p.Rows, []string{textfmt.Shown(e.Key), textfmt.Shown(e.Value), "set"})
		}
	}
	p.Rows = append(p.Rows, defaults...)
}

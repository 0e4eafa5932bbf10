package kafkalist

import (
	"errors"
	"testing"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

func TestAFilterGivesNoAnswerIfKafkaMayMatchOtherConnections(t *testing.T) {
	t.Parallel()
	const subject, builder = string(kafkaagent.FromCertificate), string(kafkaagent.FromBuilder)
	alice := admin.DescribeFilter{Principal: new("User:alice")}
	for name, c := range map[string]struct {
		source     string
		incomplete bool
		filter     admin.DescribeFilter
		rows       int
		err        error
	}{
		"a custom builder":                {source: subject, filter: alice, err: ErrNeedsPrincipals},
		"its stand-in":                    {source: subject, filter: admin.DescribeFilter{Principal: new("User:CN=alice")}, rows: 1},
		"its clients on another listener": {source: subject, filter: admin.DescribeFilter{Principal: alice.Principal, Listener: new("OTHER")}},
		"an assumed principal":            {source: SourceAssumed, filter: alice},
		"Kafka's builder":                 {source: builder, filter: alice},
		"missed channels":                 {source: builder, incomplete: true, filter: alice, err: errMissedChannels},
		"missed channels of a listener":   {source: builder, incomplete: true, filter: admin.DescribeFilter{Listener: new("SSL")}, rows: 1},
	} {
		var row Row
		row.Principal, row.PrincipalSource, row.ListenerName = "User:CN=alice", c.source, "SSL"
		result := Result{Agent: true, Incomplete: c.incomplete, Rows: []Row{row}}
		if rows, err := result.Filter(c.filter); len(rows) != c.rows || !errors.Is(err, c.err) {
			t.Errorf("%s: Filter() = %d rows, %v, want %d, %v", name, len(rows), err, c.rows, c.err)
		}
	}
}

package stage

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// ImplementsVariable is the environment variable with the KIPs that the target has beyond its release of Apache Kafka,
// in the syntax of [Product.WithKIPs]. The runner sets it.
const ImplementsVariable = "BROKERLAB_IMPLEMENTS"

// WithKIPs returns p as a build of Apache Kafka that has the KIPs in a list, such as "kip-1015,kip-1329=95". KIP-1329
// needs the API key of its request. Specs that need these features then run, and a stage fails if the build lacks one.
func (p Product) WithKIPs(list string) (Product, error) {
	kips, err := kip.ParseImplemented(list)
	if err != nil {
		return p, err
	}
	if list != "" && !p.IsKafka() {
		return p, errors.New("the target is brokerlab's broker, which has all four KIPs: " +
			"name your build as the target, such as kafka:DIR")
	}
	kips.CIDRACLs = kips.CIDRACLs && kafkahome.Before(p.Kafka, 4, 4) // later releases have it, and all its specs hold
	p.Implements = kips.String()
	return p, nil
}

// kips returns the KIPs in p.Implements, or none if that is invalid.
func (p Product) kips() kip.Implemented {
	kips, _ := kip.ParseImplemented(p.Implements) // WithKIPs has validated it
	return kips
}

// verifyKIPs fails the spec if the broker lacks a KIP that the target is said to have.
func (s *Stage) verifyKIPs(ctx context.Context) {
	GinkgoHelper()
	if err := Target().kips().Verify(ctx, s.requestor(), strconv.Itoa(int(s.id))); err != nil {
		Fail(err.Error())
	}
}

// testsTargetsList reports whether the current spec gets its lists from a Kafka build's own KIP-1329. Other specs only
// observe connections, and rely on what the KIP leaves open, so the Java agent serves them. The report says so for the
// listing suite.
func testsTargetsList() bool {
	if !Target().kips().Has(kip.Listing) {
		return false
	}
	labels := CurrentSpecReport().Labels()
	testsKIP := slices.Contains(labels, kip.Listing) || slices.Contains(labels, needLabelPrefix+string(Listing))
	if !testsKIP && slices.Contains(labels, "listing") {
		report.Attach(report.Unchecked("the target's own list: only the specs of kip-1329 request it"))
	}
	return testsKIP
}

// requestTargetsList sends ListClientConnections to a Kafka build. It does not use package admin, which refuses a key
// that a release of Kafka has given to another API.
func (s *Stage) requestTargetsList(ctx context.Context, f admin.ListFilter) ([]admin.ClientConnection, error) {
	req := Target().kips().ListRequest()
	req.PrincipalFilter = f.Principal
	req.ClientAddressFilter = f.ClientAddress
	req.ListenerFilter = f.Listener
	resp, err := s.requestor().Request(ctx, req)
	if err != nil {
		return nil, err
	}
	list := resp.(*protocol.ListClientConnectionsResponse)
	rows := make([]admin.ClientConnection, len(list.Connections))
	for i := range rows {
		rows[i] = admin.ClientConnection{NodeID: s.id, ListClientConnectionsResponseConnection: list.Connections[i]}
	}
	return rows, kerr.ErrorForCode(list.ErrorCode)
}

// kipsSuffix returns the end of the title of a build with KIPs, such as " with KIP-1015".
func (p Product) kipsSuffix() string {
	labels := p.kips().Labels()
	if len(labels) == 0 {
		return ""
	}
	return " with " + strings.ReplaceAll(strings.Join(labels, " and "), "kip", "KIP")
}

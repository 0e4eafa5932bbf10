package kafkalist

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/admin"
)

// ErrNeedsAgent is returned for a filter on a field that the kernel does not know.
var ErrNeedsAgent = errors.New("only the agent knows the principal, listener, protocol and software of a connection")

// ErrNeedsPrincipals is returned for a principal filter that matches nothing, if a custom principal builder may give that
// principal to a listed connection.
var ErrNeedsPrincipals = errors.New("no certificate subject or SASL name matches, but the broker's custom principal builder may return it")

var errMissedChannels = errors.New("the agent may have missed connections that match the filter, because Kafka's tables kept changing: try again")

// Filter returns the rows that match all of f, by the rules of a brokerlab broker. A row does not match a filter on a field that is
// unknown for it.
func (r *Result) Filter(f admin.DescribeFilter) ([]Row, error) {
	if !r.Agent && (f.Principal != nil || f.Listener != nil || f.Protocol != nil || f.Software != nil) {
		return nil, ErrNeedsAgent
	}
	if r.Incomplete && (f.Principal != nil || f.Software != nil) {
		return nil, errMissedChannels
	}
	matches, err := Matcher(f)
	if err != nil {
		return nil, err
	}
	var rows []Row
	for i := range r.Rows {
		if matches(&r.Rows[i]) {
			rows = append(rows, r.Rows[i])
		}
	}
	if len(rows) == 0 && f.Principal != nil {
		f.Principal = nil
		if others, _ := r.Filter(f); slices.ContainsFunc(others, func(row Row) bool { return row.HasStandInPrincipal() }) {
			return nil, ErrNeedsPrincipals
		}
	}
	return rows, nil
}

// Matcher returns the test that [Result.Filter] applies to each row.
func Matcher(f admin.DescribeFilter) (func(*Row) bool, error) {
	within, err := addressFilter(f.Address)
	if err != nil {
		return nil, err
	}
	exact := func(want *string, got string) bool { return want == nil || *want == got }
	anyCase := func(want *string, got string) bool { return want == nil || strings.EqualFold(*want, got) }
	return func(row *Row) bool {
		return within(row.Remote.Addr()) && exact(f.Principal, row.Principal) && IsSoftware(f.Software, row.SoftwareName, row.SoftwareVersion) &&
			anyCase(f.Listener, row.ListenerName) && anyCase(f.Protocol, row.SecurityProtocol) &&
			(len(f.Nodes) == 0 || slices.Contains(f.Nodes, row.NodeID))
	}, nil
}

// IsSoftware reports whether a filter, which is nil, NAME or NAME/VERSION, selects a client's software.
func IsSoftware(filter *string, name, version string) bool {
	return filter == nil || *filter == name || *filter == name+"/"+version
}

func addressFilter(text *string) (func(netip.Addr) bool, error) {
	if text == nil {
		return func(netip.Addr) bool { return true }, nil
	}
	if only, err := netip.ParseAddr(*text); err == nil {
		only = only.Unmap().WithZone("")
		return func(a netip.Addr) bool { return a == only }, nil
	}
	prefix, err := netip.ParsePrefix(*text)
	if err != nil {
		return nil, fmt.Errorf("invalid address filter %q: use an IP address or a CIDR range", *text)
	}
	return prefix.Contains, nil
}

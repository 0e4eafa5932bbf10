package api

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// The default and the maximum number of clients in a DescribeClientConfigs response. The maximum is lower if the
// request includes the config entries, because each configuration can be as large as client.config.max.bytes.
const (
	defaultClientRows        = 500
	maxClientRows            = 5_000
	maxClientRowsWithEntries = 500
)

// describeClientConfigs returns the pushed client configurations that the policy has stored.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; UNSUPPORTED_VERSION if the policy stores no configurations; INVALID_REQUEST for
// an address filter that is not an IP address or CIDR range, or a negative ID or count; UNKNOWN_SERVER_ERROR if the
// policy fails to list them. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API.
func describeClientConfigs(
	ctx context.Context, c *call, req *protocol.DescribeClientConfigsRequest,
) (*protocol.DescribeClientConfigsResponse, error) {
	resp := protocol.NewPtrDescribeClientConfigsResponse()
	resp.NodeID, resp.Time = c.server.opts.NodeID, time.Now().UnixMilli()
	fail := func(code int16, errMsg string) (*protocol.DescribeClientConfigsResponse, error) {
		resp.ErrorCode, resp.ErrorMessage = code, &errMsg
		return resp, nil
	}
	lister, ok := c.server.opts.ConfigPolicy.(configpush.Lister)
	if !ok {
		return fail(kerr.UnsupportedVersion.Code,
			"this broker does not store pushed configurations: set client.config.policy.class.name=store")
	}
	sourceFilter, errMsg := parseFilter(connFilter{}, req.AddressFilter, req.ListenerFilter, nil)
	if req.AfterID < 0 || req.Most < 0 {
		errMsg = "the client ID to start after and the number of clients must not be negative"
	}
	if errMsg != "" {
		return fail(kerr.InvalidRequest.Code, errMsg)
	}
	limit := int(req.Most) // the maximum number of clients on the page
	maxLimit := maxClientRows
	if req.WithEntries {
		maxLimit = maxClientRowsWithEntries
	}
	if limit == 0 {
		limit = defaultClientRows
	}
	listFilter := configpush.Filter{
		After: req.AfterID, Most: min(limit, maxLimit) + 1, Ambiguous: req.AmbiguousOnly, Entries: req.WithEntries,
		Principal: req.PrincipalFilter, ClientID: req.ClientIDFilter, Listener: sourceFilter.listener,
		Software: req.SoftwareFilter,
	}
	if sourceFilter.address != nil {
		listFilter.Address = *sourceFilter.address
	}
	clients, err := lister.List(ctx, listFilter)
	if err != nil {
		return fail(kerr.UnknownServerError.Code, fmt.Sprintf("the policy cannot list its configurations: %v", err))
	}
	// The filter asked for one client more than fits on the page. If that extra client exists, there is another page.
	if len(clients) == listFilter.Most {
		clients = clients[:len(clients)-1]
		resp.NextID = clients[len(clients)-1].ID
	}
	for i := range clients {
		resp.Clients = append(resp.Clients, clientConfigsRow(&clients[i]))
	}
	c.logListing("DescribeClientConfigs", len(resp.Clients))
	return resp, nil
}

// clientConfigsRow returns the DescribeClientConfigs row of a client, with its stored configurations.
func clientConfigsRow(client *configpush.Client) protocol.DescribeClientConfigsResponseClient {
	row := protocol.DescribeClientConfigsResponseClient{
		ID: client.ID, Principal: client.Principal, ClientAddress: network.JavaAddr(client.Address),
		ClientID:     client.ClientID,
		ListenerName: client.Listener, SecurityProtocol: client.Protocol, SoftwareName: client.Software,
		SoftwareVersion: client.SoftwareVersion,
		Connections:     int32(client.Open), More: int32(client.More),
	}
	for i := range client.Configurations {
		stored := &client.Configurations[i]
		configuration := protocol.DescribeClientConfigsResponseConfiguration{
			Bytes: int32(stored.Bytes), FirstPushed: stored.First.UnixMilli(), LastPushed: stored.Last.UnixMilli(),
			Pushes:       stored.Pushes,
			ConnectionID: stored.ConnectionID, Open: stored.Open,
		}
		for _, e := range stored.Entries {
			configuration.Entries = append(configuration.Entries, protocol.DescribeClientConfigsResponseEntry{
				Key: e.Key, Value: e.Value, Type: e.Type, Default: e.Default, Redacted: e.Redacted,
			})
		}
		row.Configurations = append(row.Configurations, configuration)
	}
	return row
}

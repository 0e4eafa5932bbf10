package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

const keyAPIVersions = 18

// apiVersions returns the supported APIs and records the client's software name and version. An unsupported version
// gets a v0 response with the supported range.
//
// Versions: 0-5.
// Needs: nothing, not even authentication.
// Differs from Kafka: it also lists brokerlab's own APIs (brokerlab.apis.enable). From v3, a tagged field identifies it
// as brokerlab.
func apiVersions(c *call, req *kmsg.ApiVersionsRequest) {
	resp := kmsg.NewPtrApiVersionsResponse()
	identity.Mark(resp)
	switch {
	// From version 3, the request names the client's software.
	case req.Version >= 3 && (!isValidSoftwareName(req.ClientSoftwareName) ||
		!isValidSoftwareName(req.ClientSoftwareVersion)):
		resp.ErrorCode = kerr.InvalidRequest.Code
		// From version 5, the client may state the cluster ID and the node ID that it expects: both or neither.
	case req.Version >= 5 && (req.ClusterID == nil) != (req.NodeID == noNode):
		resp.ErrorCode = kerr.InvalidRequest.Code
		// The client expects another cluster or another node, so its metadata is stale.
	case c.isAuthenticated() && req.Version >= 5 && req.ClusterID != nil &&
		(*req.ClusterID != c.server.opts.ClusterID || req.NodeID != c.server.opts.NodeID):
		resp.ErrorCode = kerr.RebootstrapRequired.Code
	default:
		c.recordSoftware(req)
		resp.ApiKeys = c.server.apis.Load().ranges
		c.server.addFeatures(req.Version, resp)
	}
	if c.session.sasl != nil {
		c.session.sasl.APIVersions(resp.ErrorCode)
	}
	c.respond(resp)
}

// isAuthenticated reports whether the connection has completed SASL authentication or needs none.
func (c *call) isAuthenticated() bool {
	return c.session.sasl == nil || c.session.sasl.Authenticated()
}

// respondUnsupportedAPIVersions responds to an ApiVersions request of an unsupported version. The response has version
// 0 and lists the supported range.
func (c *call) respondUnsupportedAPIVersions() {
	if c.session.sasl != nil {
		c.session.sasl.APIVersions(kerr.UnsupportedVersion.Code)
	}
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: keyAPIVersions, MinVersion: c.api.minVersion, MaxVersion: c.api.maxVersion},
	}
	c.header.Version = 0
	c.respond(resp)
}

// recordSoftware stores the client's software name and version in the connection's identity. It does nothing for
// requests before version 3, which lack these fields.
func (c *call) recordSoftware(req *kmsg.ApiVersionsRequest) {
	id := c.conn.Identity()
	if req.Version < 3 || id == nil {
		return
	}
	updated := *id
	updated.Software, updated.SoftwareVersion = intern(req.ClientSoftwareName), intern(req.ClientSoftwareVersion)
	if updated != *id {
		c.conn.SetIdentity(&updated)
	}
}

// addFeatures adds the broker's supported features and the cluster's finalized features to resp. Versions before 3 have
// no features. Version 3 cannot carry a minimum level of 0, so supported features with that minimum are omitted there.
func (s *Server) addFeatures(version int16, resp *kmsg.ApiVersionsResponse) {
	if version < 3 {
		return
	}
	for _, f := range s.supportedFeatures() {
		if s.isKafkaFeature(f.Name) {
			continue
		}
		supported := kmsg.NewApiVersionsResponseSupportedFeature()
		supported.Name, supported.MinVersion, supported.MaxVersion = f.Name, f.Min, f.Max
		resp.SupportedFeatures = append(resp.SupportedFeatures, supported)
	}
	image := s.opts.Metadata.Image()
	resp.FinalizedFeaturesEpoch = image.FeatureEpoch()
	for name, level := range sortedFeatures(image) {
		if s.isKafkaFeature(name) {
			continue
		}
		finalized := kmsg.NewApiVersionsResponseFinalizedFeature()
		finalized.Name, finalized.MinVersionLevel, finalized.MaxVersionLevel = name, level, level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, finalized)
	}
	if s.opts.Engine.IsKafka() {
		s.addKafkaFeatures(resp)
	}
	if version < 4 {
		startsAtZero := func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.MinVersion == 0 }
		resp.SupportedFeatures = slices.DeleteFunc(resp.SupportedFeatures, startsAtZero)
	}
}

// sortedFeatures iterates over the finalized features of image and their levels, sorted by name.
func sortedFeatures(image *metadata.Image) func(func(string, int16) bool) {
	levels := image.Features()
	names := make([]string, 0, len(levels))
	for name := range levels {
		names = append(names, name)
	}
	slices.Sort(names)
	return func(yield func(string, int16) bool) {
		for _, name := range names {
			if !yield(name, levels[name]) {
				return
			}
		}
	}
}

// advertisedVersions returns the version ranges for ApiVersions responses, sorted by API key. As in Kafka, Produce is
// advertised from version 0, because librdkafka does not compress otherwise. A Produce request below the supported
// minimum still closes its connection.
func advertisedVersions(apis map[int16]*apiEntry) []kmsg.ApiVersionsResponseApiKey {
	ranges := make([]kmsg.ApiVersionsResponseApiKey, 0, len(apis))
	for _, entry := range apis {
		if entry.unadvertised {
			continue
		}
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MinVersion, k.MaxVersion = entry.key, entry.minVersion, entry.maxVersion
		if entry.key == keyProduce {
			k.MinVersion = 0
		}
		ranges = append(ranges, k)
	}
	slices.SortFunc(ranges, func(a, b kmsg.ApiVersionsResponseApiKey) int { return int(a.ApiKey) - int(b.ApiKey) })
	return ranges
}

// isValidSoftwareName reports whether KIP-511 allows s as a software name or version. It must consist of letters,
// digits, dots and dashes, and must begin and end with a letter or digit.
func isValidSoftwareName(s string) bool {
	alphanumeric := func(c byte) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' }
	for i := range len(s) {
		isSeparator := s[i] == '.' || s[i] == '-'
		atEdge := i == 0 || i == len(s)-1
		if !alphanumeric(s[i]) && (!isSeparator || atEdge) {
			return false
		}
	}
	return s != ""
}

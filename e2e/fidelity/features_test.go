package fidelity

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// These are the upgrade types of UpdateFeatures.
const (
	upgrade         = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

// featureUpdate returns the UpdateFeatures entry for one feature. It also sets AllowDowngrade, which version 0 of the
// request has in place of the upgrade type.
func featureUpdate(name string, level int16, upgradeType int8) kmsg.UpdateFeaturesRequestFeatureUpdate {
	u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	u.Feature, u.MaxVersionLevel, u.UpgradeType = name, level, upgradeType
	u.AllowDowngrade = upgradeType == safeDowngrade || upgradeType == unsafeDowngrade
	return u
}

// updateFeaturesRequest returns an UpdateFeatures request of the given version. Version 0 has neither upgrade types nor
// validate-only.
func updateFeaturesRequest(version int16, validateOnly bool, updates ...kmsg.UpdateFeaturesRequestFeatureUpdate) *kmsg.UpdateFeaturesRequest {
	r := kmsg.NewPtrUpdateFeaturesRequest()
	r.Version = version
	r.ValidateOnly = validateOnly
	r.TimeoutMillis = 60_000
	r.FeatureUpdates = updates
	return r
}

// rootResponseView sends req as the user root and returns the response as converted by [brokerProcess.view]. If there
// is no response, it returns a text that describes the failure, such as "EOF".
func (p *brokerProcess) rootResponseView(t *testing.T, req kmsg.Request) any {
	t.Helper()
	resp, err := p.requestAs(t, "root", req)
	if err != nil {
		return err.Error()
	}
	return p.view(resp)
}

// featuresView returns the supported and finalized features from ApiVersions, indexed by name, and whether they have an
// epoch.
func (p *brokerProcess) featuresView(t *testing.T) any {
	t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 4, "fidelity", "1"
	resp, _ := p.requestAsRoot(t, req).(*kmsg.ApiVersionsResponse)
	return map[string]any{
		"supported": indexByName(p.view(resp.SupportedFeatures)), "finalized": indexByName(p.view(resp.FinalizedFeatures)),
		"has an epoch": resp.FinalizedFeaturesEpoch > 0,
	}
}

// indexByName turns a list that [brokerProcess.view] has produced into a map. An element's key is its Name, Feature or
// ResourceName field, whichever it has first, or else "?". A repeated key gets the suffix " again". Any value other
// than a list is returned unchanged.
func indexByName(list any) any {
	all, ok := list.([]any)
	if !ok {
		return list
	}
	table := map[string]any{}
	for _, element := range all {
		fields, _ := element.(map[string]any)
		key := "?"
		for _, name := range []string{"Name", "Feature", "ResourceName"} {
			if s, ok := fields[name].(string); ok {
				key = s
				break
			}
		}
		for table[key] != nil {
			key += " again"
		}
		table[key] = element
	}
	return table
}

// awaitFeatureLevel waits until p reports a feature as finalized at the given level, because a Kafka broker learns of
// an update only after the controller has responded. A feature that is not listed counts as level 0.
func (p *brokerProcess) awaitFeatureLevel(t *testing.T, name string, level int16) {
	t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 4, "fidelity", "1"
	kit.Eventually(t, fmt.Sprintf("%s has %s at %d", p.name, name, level), func() bool {
		resp, _ := p.requestAsRoot(t, req).(*kmsg.ApiVersionsResponse)
		atLevel := slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == name && f.MaxVersionLevel == level
		})
		listed := slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == name
		})
		return atLevel || level == 0 && !listed
	})
}

// compareFeatureValidation tries each level and upgrade type for each feature, and compares the results. The requests
// are validate-only, so nothing changes.
func (b *brokerPair) compareFeatureValidation(t *testing.T, area string) {
	t.Helper()
	levels := []int16{-1, 0, 1, 2, 6, 7, 29, 30, 31, 32, 33, 34, 32767}
	for _, name := range []string{
		"metadata.version", "kraft.version", "group.version", "transaction.version", "share.version", "streams.version",
		"eligible.leader.replicas.version", "nosuch", "", "METADATA.VERSION",
	} {
		b.compare(t, area+"/"+name, func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for _, level := range levels {
				for _, kind := range []int8{0, upgrade, safeDowngrade, unsafeDowngrade, 4} {
					version := 1 + (level^int16(kind))&1 // alternate between v1 and v2
					observed[fmt.Sprintf("%d type %d v%d", level, kind, version)] = p.rootResponseView(t, updateFeaturesRequest(version, true, featureUpdate(name, level, kind)))
				}
			}
			return observed
		})
	}
}

// This test compares the feature updates that a new 4.4 cluster accepts.
func TestFeatureUpdatesAreValidatedLikeKafka(t *testing.T) {
	b := sharedPair(t)
	b.compare(t, "features/new cluster", func(t *testing.T, p *brokerProcess) any { return p.featuresView(t) })
	b.compareFeatureValidation(t, "features/validate")
	for name, req := range map[string]*kmsg.UpdateFeaturesRequest{
		"nothing":          updateFeaturesRequest(2, true),
		"nothing v1":       updateFeaturesRequest(1, true),
		"nothing v0":       updateFeaturesRequest(0, false),
		"twice the same":   updateFeaturesRequest(2, true, featureUpdate("metadata.version", 33, upgrade), featureUpdate("metadata.version", 33, upgrade)),
		"twice, one bad":   updateFeaturesRequest(2, true, featureUpdate("metadata.version", 33, upgrade), featureUpdate("metadata.version", 99, upgrade)),
		"good then bad":    updateFeaturesRequest(1, true, featureUpdate("metadata.version", 33, upgrade), featureUpdate("nosuch", 1, upgrade)),
		"bad then good":    updateFeaturesRequest(1, true, featureUpdate("nosuch", 1, upgrade), featureUpdate("metadata.version", 33, upgrade)),
		"twice, first bad": updateFeaturesRequest(2, true, featureUpdate("metadata.version", 99, upgrade), featureUpdate("metadata.version", 33, upgrade)),
		"two bad":          updateFeaturesRequest(1, true, featureUpdate("nosuch", 1, upgrade), featureUpdate("other", 1, upgrade)),
		"five bad":         updateFeaturesRequest(1, true, featureUpdate("a", 1, upgrade), featureUpdate("nosuch", 1, upgrade), featureUpdate("zz", 1, upgrade), featureUpdate("metadata", 1, upgrade), featureUpdate("group", 1, upgrade)),
		"two good v1":      updateFeaturesRequest(1, true, featureUpdate("share.version", 2, upgrade), featureUpdate("metadata.version", 33, upgrade)),
		"the same level 2": updateFeaturesRequest(1, true, featureUpdate("metadata.version", 33, safeDowngrade)),
		"the same level 3": updateFeaturesRequest(1, true, featureUpdate("metadata.version", 33, unsafeDowngrade)),
		"v0 present level": updateFeaturesRequest(0, false, featureUpdate("metadata.version", 33, safeDowngrade)),
		"v0 unknown":       updateFeaturesRequest(0, false, featureUpdate("nosuch", 1, upgrade)),
		"v0 too high":      updateFeaturesRequest(0, false, featureUpdate("metadata.version", 99, upgrade)),
		"v0 downgrade":     updateFeaturesRequest(0, false, featureUpdate("metadata.version", 31, safeDowngrade)),
	} {
		b.compare(t, "features/one request/"+name, func(t *testing.T, p *brokerProcess) any { return p.rootResponseView(t, req) })
	}
	b.compare(t, "features/denied", func(t *testing.T, p *brokerProcess) any {
		resp, err := p.requestAs(t, "alice", updateFeaturesRequest(2, true, featureUpdate("metadata.version", 33, upgrade)))
		if err != nil {
			return err.Error()
		}
		return p.view(resp, "ErrorMessage") // Kafka's message prints the internals of the request
	})
}

// A cluster at metadata.version 4.3 rejects CIDR ranges in ACLs. An upgrade enables them, and no downgrade can disable
// them again.
func TestAnUpgradeFrom43EnablesCIDRRangesLikeKafka(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	b := newPair(t, "metadata.version=4.3-IV0")
	acl := func(host string) *kmsg.CreateACLsRequest {
		r := kmsg.NewPtrCreateACLsRequest()
		r.Version = 3
		c := kmsg.NewCreateACLsRequestCreation()
		c.ResourceType, c.ResourceName, c.ResourcePatternType = kmsg.ACLResourceTypeTopic, "gate", kmsg.ACLResourcePatternTypeLiteral
		c.Principal, c.Host, c.Operation, c.PermissionType = "User:alice", host, kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		r.Creations = append(r.Creations, c)
		return r
	}
	describe := func(host string) *kmsg.DescribeACLsRequest {
		r := describeAllACLsRequest()
		if host != "" {
			r.Host = &host
		}
		return r
	}
	deleteByHost := func(host string) *kmsg.DeleteACLsRequest {
		r := kmsg.NewPtrDeleteACLsRequest()
		r.Version = 3
		f := matchAllFilter()
		f.Host = &host
		r.Filters = append(r.Filters, f)
		return r
	}
	compareStep := func(name string, reqs ...kmsg.Request) {
		b.compare(t, "features/from 4.3/"+name, func(t *testing.T, p *brokerProcess) any {
			var observed []any
			for i, req := range reqs {
				if _, reads := req.(*kmsg.DescribeACLsRequest); reads && (i == 0 || reqs[i-1].Key() != req.Key()) {
					// the broker applies ACL changes after the controller has responded, so wait before reading
					p.awaitACLChanges(t)
				}
				observed = append(observed, sortListsNamed(p.rootResponseView(t, req), "Resources", "ACLs", "MatchingACLs"))
			}
			return observed
		})
	}
	level := func(level int16) {
		for _, p := range b.brokers() {
			p.awaitFeatureLevel(t, "metadata.version", level)
		}
	}
	createRequests := []kmsg.Request{
		acl("10.0.0.0/8"), acl("::/0"), acl("10.0.0.1"), acl("*"), acl("10.0.0.0/33"), acl("a/b"), acl("/"), acl("fe80::1%1/64"), acl("10.1.0.0/8"),
	}

	b.compare(t, "features/from 4.3/features before", func(t *testing.T, p *brokerProcess) any { return p.featuresView(t) })
	compareStep("ranges before", createRequests...)
	compareStep("rules before", describe(""), describe("10.0.0.0/8"), deleteByHost("10.0.0.0/8"))
	b.compareFeatureValidation(t, "features/from 4.3/validate")
	compareStep("a downgrade that loses something", updateFeaturesRequest(2, false, featureUpdate("metadata.version", 29, safeDowngrade)))
	compareStep("unsafe", updateFeaturesRequest(1, false, featureUpdate("metadata.version", 29, unsafeDowngrade)))
	compareStep("good and bad at once", updateFeaturesRequest(1, false, featureUpdate("metadata.version", 33, upgrade), featureUpdate("nosuch", 1, upgrade)))
	compareStep("validated upgrade", updateFeaturesRequest(2, true, featureUpdate("metadata.version", 33, upgrade)))
	b.compare(t, "features/from 4.3/features after refusals", func(t *testing.T, p *brokerProcess) any { return p.featuresView(t) })

	compareStep("upgrade to 31", updateFeaturesRequest(0, false, featureUpdate("metadata.version", 31, upgrade)))
	level(31)
	compareStep("ranges at 31", createRequests...)
	compareStep("safe downgrade to 30", updateFeaturesRequest(1, false, featureUpdate("metadata.version", 30, safeDowngrade)))
	level(30)
	compareStep("upgrade to 32", updateFeaturesRequest(1, false, featureUpdate("metadata.version", 32, upgrade)))
	level(32)
	compareStep("ranges at 32", createRequests...)
	compareStep("rules at 32", describe(""), describe("10.0.0.0/8"))
	b.compare(t, "features/from 4.3/features at 32", func(t *testing.T, p *brokerProcess) any { return p.featuresView(t) })
	b.compareFeatureValidation(t, "features/from 4.3/validate at 32")
	compareStep("safe downgrade across ranges", updateFeaturesRequest(1, false, featureUpdate("metadata.version", 31, safeDowngrade)))
	compareStep("unsafe downgrade across ranges", updateFeaturesRequest(2, false, featureUpdate("metadata.version", 31, unsafeDowngrade)))
	compareStep("without ranges it is no better", deleteByHost("10.0.0.0/8"), deleteByHost("::/0"), deleteByHost("10.1.0.0/8"), updateFeaturesRequest(2, false, featureUpdate("metadata.version", 31, unsafeDowngrade)))
	compareStep("upgrade to 33 and share.version", updateFeaturesRequest(1, false, featureUpdate("metadata.version", 33, upgrade), featureUpdate("share.version", 2, upgrade)))
	level(33)
	compareStep("back to 32", updateFeaturesRequest(2, false, featureUpdate("metadata.version", 32, unsafeDowngrade)))
	compareStep("others up and down",
		updateFeaturesRequest(1, false, featureUpdate("share.version", 1, safeDowngrade)), updateFeaturesRequest(1, false, featureUpdate("transaction.version", 1, safeDowngrade)),
		updateFeaturesRequest(1, false, featureUpdate("group.version", 0, safeDowngrade)), updateFeaturesRequest(1, false, featureUpdate("eligible.leader.replicas.version", 0, safeDowngrade)),
		updateFeaturesRequest(1, false, featureUpdate("streams.version", 0, safeDowngrade)), updateFeaturesRequest(1, false, featureUpdate("kraft.version", 1, upgrade)))
	for _, p := range b.brokers() {
		p.awaitFeatureLevel(t, "streams.version", 0)
		p.awaitFeatureLevel(t, "kraft.version", 1)
	}
	b.compare(t, "features/from 4.3/features after", func(t *testing.T, p *brokerProcess) any { return p.featuresView(t) })
	b.restart(t, "metadata.version=4.3-IV0")
	b.compare(t, "features/from 4.3/features after a restart", func(t *testing.T, p *brokerProcess) any { return p.featuresView(t) })
	compareStep("a range after a restart", acl("192.168.0.0/16"), describe("192.168.0.0/16"))
}

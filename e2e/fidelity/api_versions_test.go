package fidelity

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// apiVersionsRequest returns an ApiVersions request that reports the given client software.
func apiVersionsRequest(version int16, softwareName, softwareVersion string) *kmsg.ApiVersionsRequest {
	r := kmsg.NewPtrApiVersionsRequest()
	r.Version, r.ClientSoftwareName, r.ClientSoftwareVersion = version, softwareName, softwareVersion
	return r
}

// apiVersionsView converts an ApiVersions response for comparison, like [brokerProcess.view]. It indexes APIs by key
// and name, and features by name. It reduces FinalizedFeaturesEpoch to whether it is positive.
func (p *brokerProcess) apiVersionsView(resp *kmsg.ApiVersionsResponse) any {
	v, _ := p.view(resp).(map[string]any)
	table := map[string]any{}
	for _, k := range resp.ApiKeys {
		table[fmt.Sprintf("%d %s", k.ApiKey, kmsg.NameForKey(k.ApiKey))] = map[string]any{"min": k.MinVersion, "max": k.MaxVersion}
	}
	v["ApiKeys"] = table
	v["SupportedFeatures"], v["FinalizedFeatures"] = indexByName(v["SupportedFeatures"]), indexByName(v["FinalizedFeatures"])
	v["FinalizedFeaturesEpoch"] = resp.FinalizedFeaturesEpoch > 0
	return v
}

// responseView sends req and returns the response as converted by [brokerProcess.view], or by apiVersionsView for
// ApiVersions. If there is no response, it returns a text that describes the failure, such as "EOF".
func (c *conn) responseView(req kmsg.Request, omit ...string) any {
	resp, failure := c.exchange(req, responseTimeout)
	if failure != "" {
		return failure
	}
	if a, ok := resp.(*kmsg.ApiVersionsResponse); ok {
		return c.broker.apiVersionsView(a)
	}
	return c.broker.view(resp, omit...)
}

// briefResponseView is like responseView, but shortens an ApiVersions response to its error code, its throttle time and
// whether it lists several APIs. If the response lists exactly one API, that entry is kept.
func (c *conn) briefResponseView(req kmsg.Request) any {
	observed := c.responseView(req)
	if v, ok := observed.(map[string]any); ok && v["ApiKeys"] != nil {
		apis, _ := v["ApiKeys"].(map[string]any)
		brief := map[string]any{"ErrorCode": v["ErrorCode"], "ThrottleMillis": v["ThrottleMillis"], "APIs": len(apis) > 1}
		if len(apis) == 1 {
			brief["APIs"] = apis
		}
		return brief
	}
	return observed
}

// sendRawAPIVersions sends an ApiVersions header of any version, followed by body. It decodes the response as v0, which
// is the format that a broker uses for a version that it does not support. It returns the response's view, or the text
// "the end" if there is no valid response.
func (c *conn) sendRawAPIVersions(version int16, body []byte) any {
	c.correlationID++
	clientID := "f"
	flexible := version >= 3
	header := requestHeader(kmsg.ApiVersions.Int16(), version, c.correlationID, &clientID, flexible)
	if failure := c.sendFrame(append(header, body...)); failure != "" {
		return "the end"
	}
	resp, failure := c.receive(apiVersionsRequest(0, "", ""), responseTimeout)
	if failure != "" {
		return "the end"
	}
	a, _ := resp.(*kmsg.ApiVersionsResponse)
	return c.broker.apiVersionsView(a)
}

func securityProtocols() []string { return []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} }

func TestApiVersionsResponsesMatchKafka(t *testing.T) {
	b := sharedPair(t)
	for _, listener := range securityProtocols() {
		for _, moment := range []string{"at first", "after authentication"} {
			opts := dialOptions{noSASL: moment == "at first"}
			if !opts.noSASL && !strings.HasPrefix(listener, "SASL") {
				continue
			}
			area := "api versions/" + listener + "/" + moment + "/"
			for version := range int16(6) {
				b.compare(t, fmt.Sprintf("%sv%d", area, version), func(t *testing.T, p *brokerProcess) any {
					return p.dial(t, listener, opts).responseView(apiVersionsRequest(version, "fidelity", "1.0"))
				})
			}
			for _, version := range []int16{-32768, -1, 6, 7, 100, 32767} {
				b.compare(t, fmt.Sprintf("%sunknown v%d", area, version), func(t *testing.T, p *brokerProcess) any {
					c := p.dial(t, listener, opts)
					observed := []any{c.sendRawAPIVersions(version, nil)}
					if observed[0] == "the end" {
						return observed
					}
					// The connection must still work afterwards, so a supported version gets a response.
					return append(observed, c.sendRawAPIVersions(version, []byte{2, 'a', 2, 'b', 0}), c.briefResponseView(apiVersionsRequest(3, "fidelity", "1.0")))
				})
			}
			for _, version := range []int16{3, 4, 5} {
				b.compare(t, fmt.Sprintf("%ssoftware v%d", area, version), func(t *testing.T, p *brokerProcess) any {
					observed := map[string]any{}
					for _, name := range softwareNames() {
						for _, software := range []string{"1.0", "", "-", "1.0 beta"} {
							c := p.dial(t, listener, opts)
							observed[fmt.Sprintf("%q %q", name, software)] = []any{c.briefResponseView(apiVersionsRequest(version, name, software)), c.briefResponseView(apiVersionsRequest(version, "good", "1"))}
							c.close()
						}
						if listener != "PLAINTEXT" && len(observed) > 8 {
							// A few names are enough on the other listeners. Validation is the same on all, and only
							// the connection's state afterwards can differ.
							break
						}
					}
					return observed
				})
			}
			b.compare(t, area+"cluster and node of v5", func(t *testing.T, p *brokerProcess) any {
				observed := map[string]any{}
				for name, change := range clusterAndNodeVariants() {
					req := apiVersionsRequest(5, "fidelity", "1")
					change(req)
					c := p.dial(t, listener, opts)
					observed[name] = []any{c.briefResponseView(req), c.briefResponseView(apiVersionsRequest(5, "fidelity", "1"))}
					c.close()
				}
				return observed
			})
		}
	}
}

func softwareNames() []string {
	return []string{
		"good", "", "a.b-c", ".a", "a.", "-a", "a-", "a b", "a_b", "é", "a\x00b", "a/b", "A9", strings.Repeat("x", 300), "a\n", "..", "1",
	}
}

// clusterAndNodeVariants returns named functions that set matching, wrong or missing cluster and node IDs in an
// ApiVersions v5 request.
func clusterAndNodeVariants() map[string]func(*kmsg.ApiVersionsRequest) {
	set := func(cluster string, node int32) func(*kmsg.ApiVersionsRequest) {
		return func(r *kmsg.ApiVersionsRequest) {
			if cluster != "null" {
				r.ClusterID = &cluster
			}
			r.NodeID = node
		}
	}
	table := map[string]func(*kmsg.ApiVersionsRequest){
		"neither": set("null", -1), "both right": set(clusterID, 1), "wrong cluster": set("nosuch", 1), "wrong node": set(clusterID, 2),
		"both wrong": set("nosuch", 7), "cluster alone": set(clusterID, -1), "node alone": set("null", 1), "empty cluster": set("", 1),
		"empty cluster alone": set("", -1), "node below": set(clusterID, -2), "node 0": set("null", 0),
	}
	return maps.Clone(table)
}

package suitekit

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// PlainHandshakeRequest returns a SaslHandshake v1 request for the PLAIN mechanism.
func PlainHandshakeRequest() *kmsg.SASLHandshakeRequest {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version = 1
	req.Mechanism = fleet.Plain
	return req
}

// APIVersionsRequest returns an ApiVersions request. Only versions 3 and later carry the software's name and version.
func APIVersionsRequest(version int16, softwareName, softwareVersion string) *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = version
	req.ClientSoftwareName = softwareName
	req.ClientSoftwareVersion = softwareVersion
	return req
}

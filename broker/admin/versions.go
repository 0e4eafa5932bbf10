package admin

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Versions returns the kgo option that lets a client send this package's requests, in addition to Kafka's stable ones.
// Without arguments, it uses the default API keys. It replaces any other kgo.MaxVersions option.
func Versions(keys ...protocol.Keys) kgo.Opt {
	versions := kversion.Stable()
	if len(keys) == 0 {
		keys = []protocol.Keys{protocol.DefaultKeys()}
	}
	for _, k := range keys { // each of these APIs has only version 0
		versions.SetMaxKeyVersion(k.ListClientConnections, 0)
		versions.SetMaxKeyVersion(k.DescribeConnections, 0)
		versions.SetMaxKeyVersion(k.DescribeKernel, 0)
		versions.SetMaxKeyVersion(k.DescribeClosed, 0)
		versions.SetMaxKeyVersion(k.DescribeLimits, 0)
		versions.SetMaxKeyVersion(k.CloseConnections, 0)
		versions.SetMaxKeyVersion(k.DescribeTimeline, 0)
		versions.SetMaxKeyVersion(k.DescribeClientConfigs, 0)
		versions.SetMaxKeyVersion(k.DescribeMetadata, 0)
	}
	return kgo.MaxVersions(versions)
}

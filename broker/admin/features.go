package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// MetadataVersion is what one broker reports about the feature metadata.version. Both levels are 0 for a broker without
// that feature, such as one that uses ZooKeeper.
type MetadataVersion struct {
	NodeID    int32 // -1 in the result of [Client.BootstrapMetadataVersion]
	Supported int16 // the highest level that the broker's software supports
	Finalized int16 // the level that is in effect in the cluster
}

// BootstrapMetadataVersion returns the metadata version of the first bootstrap server that responds. The result's
// NodeID is -1, because a bootstrap server's ID is not known. The call works even if the advertised addresses are
// unreachable.
func (c *Client) BootstrapMetadataVersion(ctx context.Context) (MetadataVersion, error) {
	var errs []error
	for _, b := range c.cl.SeedBrokers() {
		v, err := c.fetchMetadataVersion(ctx, b, -1)
		if err == nil {
			return v, nil
		}
		errs = append(errs, err)
	}
	return MetadataVersion{}, fmt.Errorf("no bootstrap server responded to ApiVersions: %w", errors.Join(errs...))
}

// MetadataVersions returns the metadata version of every broker. Sorting and errors are as for
// [Client.ListClientConnections].
func (c *Client) MetadataVersions(ctx context.Context) ([]MetadataVersion, error) {
	return fanOut(ctx, c, nil, func(ctx context.Context, b *kgo.Broker, node int32) ([]MetadataVersion, error) {
		v, err := c.fetchMetadataVersion(ctx, b, node)
		if err != nil {
			return nil, err
		}
		return []MetadataVersion{v}, nil
	})
}

// fetchMetadataVersion reads metadata.version from the features in b's ApiVersions response. It returns an error if the
// broker supports ApiVersions v3, which added the features, but the client sent an older version. The levels would then
// wrongly appear as 0.
func (c *Client) fetchMetadataVersion(ctx context.Context, b *kgo.Broker, node int32) (MetadataVersion, error) {
	levels := MetadataVersion{NodeID: node}
	resp, err := c.fetchAPIVersions(ctx, b)
	if err != nil {
		return levels, err
	}
	const firstVersionWithFeatures = 3
	for _, api := range resp.ApiKeys {
		canReportFeatures := api.ApiKey == int16(kmsg.ApiVersions) && api.MaxVersion >= firstVersionWithFeatures
		if canReportFeatures && resp.Version < firstVersionWithFeatures {
			return levels, fmt.Errorf("the client is limited to ApiVersions v%d, which reports no features",
				resp.Version)
		}
	}
	for _, f := range resp.SupportedFeatures {
		if f.Name == feature.MetadataVersion {
			levels.Supported = f.MaxVersion
		}
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == feature.MetadataVersion {
			levels.Finalized = f.MaxVersionLevel
		}
	}
	return levels, nil
}

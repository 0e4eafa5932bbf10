package aclsource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// CheckImport returns an error unless a running cluster would apply the setup's ACLs as they are written.
func (s *Setup) CheckImport(ctx context.Context, cl *kgo.Client, name string) error {
	s.askAuthorizer(ctx, cl, name)
	if err := s.CheckAuthorizer(); err != nil {
		return err
	}
	for i := range s.Entries {
		if e := &s.Entries[i]; acl.IsCIDR(e.Host) && !e.HasRange() {
			return fmt.Errorf("%s\nno ACL is imported, because this host is not a valid CIDR range: correct it", e.Text())
		}
	}
	if acl.CountCIDR(s.ACLs) == 0 {
		return nil
	}
	version, _, err := kafkaversion.ForCluster(ctx, cl, name, "")
	if why := version.CIDRWarning(s.ACLs); err == nil && why != "" {
		return errors.New("no ACL is imported, because " + why)
	}
	return err
}

// askAuthorizer takes another authorizer than Kafka's from a running cluster, unless the settings name one. It asks
// only if the client has DESCRIBE_CONFIGS, because the broker would log a denial.
func (s *Setup) askAuthorizer(ctx context.Context, cl *kgo.Client, name string) {
	if _, isGiven := s.Config.Properties[authorizerKey]; isGiven {
		return
	}
	const patience = 3 * time.Second // a broker's advertised address may be unreachable
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	cluster, err := req.RequestWith(ctx, cl)
	if err != nil || len(cluster.Brokers) == 0 || cluster.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return
	}
	node := cluster.Brokers[0].NodeID
	configs, _ := kafkalimits.ReadConfigs(ctx, cl.Broker(int(node)), node) // nil after an error
	s.noteAuthorizer(serverconfig.Setting{Value: configs.Text(authorizerKey), Where: "the cluster at " + name})
}

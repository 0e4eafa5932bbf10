package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
)

// checkAllowEveryone refuses a proxy that would allow everything because it has no ACL yet, in front of a Kafka whose
// ACLs protect something. The engine and the metadata log must be open.
func (b *Broker) checkAllowEveryone(ctx context.Context) error {
	allowsWithoutACL := b.cfg.Authorizer != "" && b.cfg.AllowEveryone
	if !allowsWithoutACL || slices.ContainsFunc(b.meta.ACLs().Select(acl.AnyFilter()), isAboutClientResources) {
		return nil
	}
	const danger = `This proxy has allow.everyone.if.no.acl.found=true and no ACL, so any client could do all that Kafka
allows the proxy. Start it without that config, copy Kafka's ACLs (docs/proxy.md), and restart it with the config`
	kafka, err := b.cfg.Engine.newClient()
	if err != nil {
		return err
	}
	defer kafka.Close()
	kafkaACLs, err := admin.ACLs(kafka).Describe(ctx, acl.AnyFilter())
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return nil
	case err != nil:
		return fmt.Errorf("cannot tell whether Kafka has ACLs: %w\n%s", err, danger)
	case slices.ContainsFunc(kafkaACLs, isAboutClientResources):
		return errors.New("the proxy would bypass Kafka's ACLs\n" + danger)
	}
	return nil
}

// isAboutClientResources reports whether an ACL covers more than the metadata topics, which a proxy hides anyway.
func isAboutClientResources(b acl.Binding) bool {
	return b.Type != acl.Topic || !strings.HasPrefix(b.Name, DefaultMetadataTopic)
}

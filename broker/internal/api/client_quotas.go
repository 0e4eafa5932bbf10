package api

import (
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// ClientQuotas are the byte-rate quotas of one broker. As in Kafka, each broker measures only its own traffic.
type ClientQuotas struct{ Produce, Fetch *quota.ByteRates }

// NewClientQuotas returns quotas that measure rates over the window w. They limit nothing until [ClientQuotas.Apply] is
// called.
func NewClientQuotas(w quota.Window) ClientQuotas {
	return ClientQuotas{Produce: quota.NewByteRates(w), Fetch: quota.NewByteRates(w)}
}

// enforced returns the enforced quotas, keyed by quota name.
func (c ClientQuotas) enforced() map[string]*quota.ByteRates {
	return map[string]*quota.ByteRates{protocol.ProducerByteRate: c.Produce, protocol.ConsumerByteRate: c.Fetch}
}

// Apply gives the changed entities the quotas that they have in image.
func (c ClientQuotas) Apply(image *metadata.Image, changed []metadata.Entity) {
	for name, rates := range c.enforced() {
		limits := map[quota.ClientEntity]float64{}
		for _, entity := range changed {
			if entity[0].Type != metadata.EntityIP {
				limits[clientEntity(entity)] = image.Quota(entity)[name]
			}
		}
		rates.SetLimits(limits)
	}
}

// clientEntity returns the user and client ID of e, or the zero value for an IP entity.
func clientEntity(e metadata.Entity) (entity quota.ClientEntity) {
	for _, part := range e {
		name := quota.Name{Default: true}
		if part.Name != nil {
			name = quota.Name{Value: *part.Name}
		}
		switch part.Type {
		case metadata.EntityUser:
			entity.User = name
		case metadata.EntityClientID:
			entity.ClientID = name
		case metadata.EntityIP:
		}
	}
	return entity
}

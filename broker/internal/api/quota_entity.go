package api

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/inetaddress"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
)

// quotaEntity is a client quota entity as written in a request, with its parts in Kafka's iteration order. If several
// parts have the same type, only the last is kept.
type quotaEntity metadata.Entity

// parseQuotaEntity converts the entity of an AlterClientQuotas entry to a [quotaEntity].
func parseQuotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) quotaEntity {
	byType := map[string]*string{}
	var types []string
	for _, p := range parts {
		if _, duplicate := byType[p.Type]; !duplicate {
			types = append(types, p.Type)
		}
		byType[p.Type] = p.Name
	}
	var e quotaEntity
	for _, kind := range dynamicconfig.JavaOrder(types, len(parts)) {
		e = append(e, metadata.EntityPart{Type: metadata.EntityType(kind), Name: byType[kind]})
	}
	return e
}

// String formats the entity like Kafka's ClientQuotaEntity.toString.
func (e quotaEntity) String() string {
	parts := make([]string, 0, len(e))
	for _, p := range e {
		name := "null"
		if p.Name != nil {
			name = *p.Name
		}
		parts = append(parts, string(p.Type)+"="+name)
	}
	return "ClientQuotaEntity(entries={" + strings.Join(parts, ", ") + "})"
}

// normalize returns the entity as it is stored, with an IP name resolved to a canonical address. If the entity is
// invalid, refusal is Kafka's error message, and the returned entity serves only to detect duplicates.
func (e quotaEntity) normalize(ctx context.Context, log *slog.Logger) (entity metadata.Entity, refusal string) {
	entity = slices.Clone(metadata.Entity(e))
	if len(e) == 0 {
		return entity, "Invalid empty client quota entity"
	}
	for _, p := range e {
		switch {
		case p.Type != metadata.EntityUser && p.Type != metadata.EntityClientID && p.Type != metadata.EntityIP:
			return entity, "Unhandled client quota entity type: " + string(p.Type)
		case p.Name != nil && *p.Name == "":
			return entity, "Empty " + string(p.Type) + " not supported"
		}
	}
	ipIndex := slices.IndexFunc(e, func(p metadata.EntityPart) bool { return p.Type == metadata.EntityIP })
	switch {
	case ipIndex < 0:
		return entity, ""
	case len(e) > 1:
		return entity, "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId" //nolint:misspell // Kafka's text
	case e[ipIndex].Name == nil:
		return entity, ""
	}
	addr, otherAddrs, err := inetaddress.ResolveAll(ctx, *e[ipIndex].Name)
	if err != nil {
		return entity, *e[ipIndex].Name + " is not a valid IP or resolvable host."
	}
	if len(otherAddrs) > 0 {
		log.WarnContext(ctx, "IP quota",
			slog.String("warning", inetaddress.LeftOut(*e[ipIndex].Name, addr, otherAddrs)))
	}
	entity[ipIndex].Name = new(addr.String())
	return entity, ""
}

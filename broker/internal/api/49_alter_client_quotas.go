package api

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// alterClientQuotas sets or removes client quotas. Valid entries are applied atomically, and errors are reported per
// entity.
//
// Versions: 0-1.
// Needs: ALTER_CONFIGS on CLUSTER.
// Differs from Kafka: request_percentage and controller_mutation_rate are not enforced, so they get INVALID_REQUEST
// unless brokerlab.allow.unenforced.quotas is set. IP addresses are normalized and host names are resolved, so two
// notations of an address are one entity.
func alterClientQuotas(
	ctx context.Context, c *call, req *kmsg.AlterClientQuotasRequest,
) (*kmsg.AlterClientQuotasResponse, error) {
	const lookupTimeout = 10 * time.Second
	alteration := quotaAlteration{outcomes: map[string]*quotaOutcome{}}
	// The timeout covers all host names together. A name that is not resolved in time is invalid.
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	for i := range req.Entries {
		alteration.add(lookupCtx, c.server.opts.Log, &req.Entries[i])
	}
	cancel()
	if !c.server.opts.AllowUnenforcedQuotas {
		alteration.refuseUnenforced()
	}
	if !req.ValidateOnly {
		if err := c.server.opts.Metadata.Update(ctx, alteration.buildRecords); err != nil {
			return nil, err
		}
	}
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for _, outcome := range alteration.orderedOutcomes {
		r := kmsg.NewAlterClientQuotasResponseEntry()
		for _, part := range outcome.requested {
			p := kmsg.NewAlterClientQuotasResponseEntryEntity()
			p.Type, p.Name = string(part.Type), part.Name
			r.Entity = append(r.Entity, p)
		}
		if outcome.errMsg != "" {
			r.ErrorCode, r.ErrorMessage = kerr.InvalidRequest.Code, &outcome.errMsg
		}
		resp.Entries = append(resp.Entries, r)
	}
	if !req.ValidateOnly {
		c.logQuotas(&alteration)
	}
	return resp, nil
}

// quotaAlteration collects the entries of an AlterClientQuotas request by entity.
type quotaAlteration struct {
	outcomes        map[string]*quotaOutcome // keyed by Entity.Identity
	orderedOutcomes []*quotaOutcome
}

// quotaOutcome holds the requested changes and the result for one entity. The values field maps the name of each quota
// to its new value, or to nil if the quota is to be removed.
type quotaOutcome struct {
	requested quotaEntity     // as written in the request
	entity    metadata.Entity // normalized, as it is stored
	values    map[string]*float64
	// errMsg is the error message for the response, or "". If the error is only that a later entry repeats the entity,
	// the quotas in values are still applied.
	errMsg string
}

// add validates one entry and records its outcome, following Kafka's ClientQuotaControlManager.java. If several entries
// have the same entity, only the first can be applied, and the entity is reported as a duplicate. An entry that names a
// quota twice gets the same error and is not applied.
func (a *quotaAlteration) add(ctx context.Context, log *slog.Logger, entry *kmsg.AlterClientQuotasRequestEntry) {
	outcome := &quotaOutcome{requested: parseQuotaEntity(entry.Entity), values: map[string]*float64{}}
	var refusal string
	outcome.entity, refusal = outcome.requested.normalize(ctx, log)
	identity := outcome.entity.Identity()
	earlier, duplicateEntity := a.outcomes[identity]
	if !duplicateEntity {
		a.outcomes[identity] = outcome
		a.orderedOutcomes = append(a.orderedOutcomes, outcome)
	}
	values, keys, duplicateKey := quotaValues(entry.Ops)
	switch {
	case duplicateEntity:
		earlier.errMsg = "Ignoring duplicate entity " + earlier.requested.String()
	case duplicateKey:
		outcome.errMsg = "Ignoring duplicate entity " + outcome.requested.String()
	case refusal != "":
		outcome.errMsg = refusal
	default:
		// Only the first invalid value is reported, so the keys are checked in the order of Kafka's hash map.
		for _, key := range dynamicconfig.JavaOrder(keys, len(entry.Ops)) {
			if values[key] == nil {
				continue
			}
			outcome.errMsg = validateQuotaValue(quotaKeys(outcome.entity), key, *values[key])
			if outcome.errMsg != "" {
				return
			}
		}
		outcome.values = values
	}
}

// refuseUnenforced fails each entity that would get a quota that is not enforced. Such a quota can still be removed.
func (a *quotaAlteration) refuseUnenforced() {
	for _, outcome := range a.orderedOutcomes {
		for _, name := range protocol.KafkaOnlyQuotas() {
			if outcome.values[name] != nil {
				outcome.values = nil
				outcome.errMsg = "A brokerlab broker does not enforce " + name + ". Test it on Apache Kafka, or start " +
					"the broker with brokerlab.allow.unenforced.quotas=true to store it without effect."
			}
		}
	}
}

// quotaValues returns the values to set by key, with nil for a key to remove, and the keys in request order. If a key
// occurs more than once, duplicate is true and the other results are nil.
func quotaValues(
	ops []kmsg.AlterClientQuotasRequestEntryOp,
) (values map[string]*float64, keys []string, duplicate bool) {
	values = map[string]*float64{}
	for _, op := range ops {
		if _, found := values[op.Key]; found {
			return nil, nil, true
		}
		keys = append(keys, op.Key)
		values[op.Key] = nil
		if !op.Remove {
			values[op.Key] = new(op.Value)
		}
	}
	return values, keys, false
}

// buildRecords returns the metadata records for the quotas that differ from image. Like Kafka, it refuses more than
// 10,000 records.
func (a *quotaAlteration) buildRecords(image *metadata.Image) (records []metadata.Record, err error) {
	for _, outcome := range a.orderedOutcomes {
		current := image.Quota(outcome.entity)
		for _, key := range slices.Sorted(maps.Keys(outcome.values)) {
			oldValue, set := current[key]
			value := outcome.values[key]
			removes := value == nil && set
			changes := value != nil && (!set || oldValue != *value)
			if removes || changes {
				records = append(records, metadata.SetQuota{Entity: outcome.entity, Name: key, Value: value})
			}
		}
	}
	const maxRecords = 10_000
	if len(records) > maxRecords {
		return nil, &engine.RefusedError{
			Key:    kmsg.AlterClientQuotas.Int16(),
			Code:   kerr.PolicyViolation.Code,
			Reason: "Request parameters do not satisfy the configured policy.",
		}
	}
	return records, nil
}

// logQuotas logs each entity whose quotas were altered, and warns about quotas that brokerlab stores but does not
// enforce.
func (c *call) logQuotas(a *quotaAlteration) {
	for _, outcome := range a.orderedOutcomes {
		if len(outcome.values) == 0 {
			continue
		}
		for _, name := range protocol.KafkaOnlyQuotas() {
			if outcome.values[name] != nil {
				c.server.opts.Log.Warn("the quota is stored, but not enforced",
					slog.String("quota", name), slog.String("entity", outcome.entity.String()))
			}
		}
		c.server.opts.Log.Info("altered client quota", slog.String("entity", outcome.entity.String()),
			slog.String("principal", formatPrincipal(c.conn.Identity())))
	}
}

// quotaKeys returns the quotas that an entity can have, each with the type of its value.
func quotaKeys(entity metadata.Entity) map[string]string {
	if entity[0].Type == metadata.EntityIP {
		return map[string]string{metadata.ConnectionCreationRate: "INT"}
	}
	return map[string]string{
		"producer_byte_rate": "LONG", "consumer_byte_rate": "LONG", "request_percentage": "DOUBLE",
		"controller_mutation_rate": "DOUBLE",
	}
}

// validateQuotaValue returns Kafka's error message for an invalid quota, or "". typeByKey is the result of [quotaKeys].
// An integer quota may exceed a whole number by up to 1e-6, so 1e-7 is valid and is enforced as 0.
func validateQuotaValue(typeByKey map[string]string, key string, value float64) string {
	const tolerance = 1e-6
	valueType, known := typeByKey[key]
	maxValue := map[string]float64{"INT": math.MaxInt32, "LONG": math.MaxInt64}[valueType]
	switch {
	case !known:
		return "Invalid configuration key " + key
	case math.IsNaN(value) || math.IsInf(value, 0):
		return "Quota " + key + " must be a finite number"
	case value <= 0:
		return "Quota " + key + " must be greater than 0"
	case valueType == "DOUBLE":
		return ""
	case value > maxValue:
		typeWithArticle := map[string]string{"INT": "an INT.", "LONG": "a LONG."}[valueType]
		return "Proposed value for " + key + " is too large for " + typeWithArticle
	case math.Mod(value, 1) > tolerance:
		return key + " cannot be a fractional value."
	}
	return ""
}

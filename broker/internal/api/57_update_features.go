package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// Upgrade types of UpdateFeatures.
const (
	upgrade         = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

// updateFeatures changes finalized feature levels atomically.
//
// Versions: 0-2.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: only metadata.version has an effect. Other features are stored and reported, but do not change
// the engine. Only live brokers must support the new level, where Kafka also checks fenced ones. A returning broker
// that does not support it is rejected. A proxy reports Kafka's levels of the other features, and refuses to update
// them.
func updateFeatures(
	ctx context.Context, c *call, req *kmsg.UpdateFeaturesRequest,
) (*kmsg.UpdateFeaturesResponse, error) {
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	buildRecords := func(image *metadata.Image) ([]metadata.Record, error) {
		var records []metadata.Record
		for _, u := range inControllerOrder(req.FeatureUpdates) {
			upgradeType := u.UpgradeType
			if req.Version == 0 {
				upgradeType = upgrade
			}
			if err := c.server.validateFeatureUpdate(image, u.Feature, u.MaxVersionLevel, upgradeType); err != nil {
				return nil, err
			}
			if image.Feature(u.Feature) != u.MaxVersionLevel {
				records = append(records, metadata.SetFeature{Name: u.Feature, Level: u.MaxVersionLevel})
			}
		}
		return records, nil
	}
	var err error
	if req.ValidateOnly {
		_, err = buildRecords(c.server.opts.Metadata.Image())
	} else {
		err = c.server.opts.Metadata.Update(ctx, buildRecords)
	}
	var refused *featureError
	switch {
	case errors.As(err, &refused):
		resp.ErrorCode = kerr.InvalidUpdateVersion.Code
		resp.ErrorMessage = nonEmpty("The update failed for all features since the following feature had an error: " +
			refused.Error())
		return resp, nil
	case err != nil:
		return nil, err
	}
	for _, u := range inControllerOrder(req.FeatureUpdates) {
		resp.Results = append(resp.Results, featureResults(req, u.Feature)...)
		if !req.ValidateOnly {
			c.server.opts.Log.Info("updated feature", slog.String("feature", u.Feature),
				slog.Int("level", int(u.MaxVersionLevel)), slog.String("principal", formatPrincipal(c.conn.Identity())))
		}
	}
	return resp, nil
}

// featureResults returns a successful result for each occurrence of a feature in req.
func featureResults(req *kmsg.UpdateFeaturesRequest, name string) (results []kmsg.UpdateFeaturesResponseResult) {
	for i := range req.FeatureUpdates {
		if req.FeatureUpdates[i].Feature == name {
			r := kmsg.NewUpdateFeaturesResponseResult()
			r.Feature, r.ErrorMessage = name, nonEmpty("NONE")
			results = append(results, r)
		}
	}
	return results
}

// inControllerOrder returns the updates in the order in which Kafka's controller iterates over its hash map of them. If
// a feature occurs more than once, only its last update is kept.
func inControllerOrder(updates []kmsg.UpdateFeaturesRequestFeatureUpdate) []kmsg.UpdateFeaturesRequestFeatureUpdate {
	const capacity = 16 // the default capacity of a Java HashMap
	lastByFeature := make(map[string]kmsg.UpdateFeaturesRequestFeatureUpdate, len(updates))
	var names []string
	for _, u := range updates {
		if _, duplicate := lastByFeature[u.Feature]; !duplicate {
			names = append(names, u.Feature)
		}
		lastByFeature[u.Feature] = u
	}
	out := make([]kmsg.UpdateFeaturesRequestFeatureUpdate, 0, len(names))
	for _, name := range dynamicconfig.JavaOrder(names, capacity) {
		out = append(out, lastByFeature[name])
	}
	return out
}

// featureError is a refused feature update. Its text is Kafka's message: fullMessage if that is set, and otherwise a
// sentence built from the other fields.
type featureError struct {
	feature     string
	level       int16
	reason      string
	fullMessage string
}

func (e *featureError) Error() string {
	if e.fullMessage != "" {
		return e.fullMessage
	}
	return fmt.Sprintf("Invalid update version %d for feature %s. %s", e.level, e.feature, e.reason)
}

// checkBrokerSupport returns an error message if a live broker does not support a feature level, and "" otherwise.
// Brokers can differ only in their range of metadata.version.
func checkBrokerSupport(image *metadata.Image, name string, level int16) string {
	if name != feature.MetadataVersion {
		return ""
	}
	registered := image.Brokers()
	for i := range registered {
		if b := &registered[i]; !b.Fenced && (level < b.MinLevel || level > b.MaxLevel) {
			return fmt.Sprintf("Broker %d only supports versions %d-%d", b.ID, b.MinLevel, b.MaxLevel)
		}
	}
	return ""
}

// validateFeatureUpdate checks one feature update, with the checks in Kafka's order.
func (s *Server) validateFeatureUpdate(image *metadata.Image, name string, level int16, upgradeType int8) error {
	refuse := func(format string, args ...any) error {
		return &featureError{feature: name, level: level, reason: fmt.Sprintf(format, args...)}
	}
	if s.isKafkaFeature(name) {
		return refuse("A brokerlab proxy has only its own metadata.version: update that alone, with --feature metadata.version=LEVEL. " +
			"Update other features directly on Kafka.")
	}
	current := image.Feature(name)
	supported := s.supportedFeatures()
	index := slices.IndexFunc(supported, func(f feature.Feature) bool { return f.Name == name })
	var supportedRange feature.Feature
	isSupported := index >= 0
	if isSupported {
		supportedRange = supported[index]
	}
	// Level 0 disables a feature, which is allowed for every feature but metadata.version.
	belowMinimum := level != 0 && level < supportedRange.Min
	disablesMetadataVersion := level == 0 && name == feature.MetadataVersion
	switch {
	case upgradeType != upgrade && upgradeType != safeDowngrade && upgradeType != unsafeDowngrade:
		return refuse("The controller does not support the given upgrade type.")
	case level < 0:
		return refuse("A feature version cannot be less than 0.")
	case !isSupported && level == 0:
		return refuse("Feature %s not found.", name)
	case !isSupported:
		return refuse("Local controller %d does not support this feature.", s.opts.NodeID)
	case belowMinimum || level > supportedRange.Max || disablesMetadataVersion:
		return refuse("Local controller %d only supports versions %d-%d",
			s.opts.NodeID, supportedRange.Min, supportedRange.Max)
	}
	if errMsg := checkBrokerSupport(image, name, level); errMsg != "" {
		return refuse("%s", errMsg)
	}
	switch {
	case level < current && upgradeType == upgrade:
		return refuse("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case level > current && upgradeType != upgrade:
		return refuse("Can't downgrade to a newer version.")
	case name != feature.MetadataVersion || level >= current:
		return nil
	}
	// Only a downgrade of metadata.version gets here.
	if feature.Lossy(current, level) {
		errMsg := "Refusing to perform the requested downgrade because it might delete metadata information."
		if upgradeType == unsafeDowngrade {
			errMsg = "Unsafe metadata downgrade is not supported in this version."
		}
		return &featureError{
			fullMessage: fmt.Sprintf("Unsupported metadata.version downgrade from %d to %d. %s",
				current, level, errMsg),
		}
	}
	return nil
}

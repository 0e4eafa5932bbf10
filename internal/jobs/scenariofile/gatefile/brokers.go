package gatefile

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// loadBroker reads the broker that the gate's lab runs. Without a service, it takes the first broker of a Compose file
// if that can stand for all, and sets Service.
func (s *Source) loadBroker() (*serverconfig.Config, error) {
	config, err := serverconfig.LoadService(s.Properties, s.Service, s.Overrides)
	several, hasSeveral := errors.AsType[*serverconfig.SeveralBrokersError](err)
	if !hasSeveral {
		return config, err
	}
	first, errFirst := serverconfig.LoadService(s.Properties, several.Brokers[0], s.Overrides)
	if errFirst != nil {
		return nil, errFirst
	}
	for _, name := range several.Brokers[1:] {
		if !slices.Contains(first.Cluster, name) {
			return nil, err
		}
		other, errOther := serverconfig.LoadService(s.Properties, name, s.Overrides)
		if errOther != nil {
			return nil, errors.Join(err, errOther)
		}
		if key := firstDifference(first, other); key != "" {
			return nil, fmt.Errorf("%w, because %s and %s differ in %s. The lab runs that one, and the gate records all",
				err, several.Brokers[0], name, key)
		}
	}
	s.Service = several.Brokers[0]
	return first, nil
}

// firstDifference returns a config in which two brokers differ, apart from their IDs and addresses, or "".
func firstDifference(a, b *serverconfig.Config) string {
	haveSameListeners := slices.EqualFunc(a.Listeners, b.Listeners, func(x, y serverconfig.Listener) bool { return x.Name == y.Name })
	if !haveSameListeners {
		return "listeners"
	}
	all := maps.Clone(a.Properties)
	maps.Copy(all, b.Properties)
	// A node has its own rack, directories and certificate, as it has its own address. The lab replaces the latter two.
	ofOneNode := []keyclass.Subject{keyclass.NodeID, keyclass.Hosts, keyclass.Directories, keyclass.Stores}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		isOfOneNode := slices.Contains(ofOneNode, keyclass.Of(key)) || key == "listeners" || key == "broker.rack"
		if !isOfOneNode && a.Properties[key] != b.Properties[key] {
			return key
		}
	}
	return ""
}

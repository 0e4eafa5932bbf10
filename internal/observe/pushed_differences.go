package observe

import (
	"cmp"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// PushedDifferences returns the keys whose values differ between the instances of an application, sorted by application
// and key. by says what the instances share besides their software: "principal", "client-id", "group" or "software".
func PushedDifferences(clients []Pusher, by string) []PushedDifference {
	all := []PushedDifference{} // JSON has [] for none
	for _, a := range groupByApplication(clients, by) {
		all = append(all, a.differences()...)
	}
	return all
}

// HasComparableInstances reports whether [PushedDifferences] finds an application with several instances.
func HasComparableInstances(clients []Pusher, by string) bool {
	return slices.ContainsFunc(groupByApplication(clients, by), func(a application) bool { return len(a.instances) > 1 })
}

// application is a group of clients that are assumed to be instances of the same program.
type application struct {
	name      string
	instances []instance
}

// instance is one pushed configuration and the client that pushed it.
type instance struct {
	*Pusher

	configuration *protocol.DescribeClientConfigsResponseConfiguration
}

func (i instance) name() string {
	return textfmt.Printable(i.ClientID) + " " + textfmt.Printable(i.ClientAddress)
}

// groupByApplication groups the pushed configurations by their client's software, by the kind of client for the Java
// client, and by the attribute that by names. The result is sorted by name.
func groupByApplication(clients []Pusher, by string) []application {
	byName := map[string]*application{}
	for i := range clients {
		client := &clients[i]
		for j := range client.Configurations {
			config := &client.Configurations[j]
			name := textfmt.Printable(client.SoftwareName) + javaKind(client.SoftwareName, config)
			switch by {
			case "client-id":
				name = textfmt.Printable(client.ClientID) + "  " + name
			case "group":
				name = "group " + textfmt.Printable(configValue(config, "group.id")) + "  " + name
			case "principal":
				name = textfmt.Printable(client.Principal) + "  " + name
			}
			if byName[name] == nil {
				byName[name] = &application{name: name}
			}
			byName[name].instances = append(byName[name].instances, instance{client, config})
		}
	}
	var applications []application
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		applications = append(applications, *byName[name])
	}
	return applications
}

// javaKind returns a suffix that names the kind of a Java client, such as " producer", or "" for other clients. All
// kinds have the same software name, so the kind is recognized by a config key that is typical of it.
func javaKind(software string, config *protocol.DescribeClientConfigsResponseConfiguration) string {
	kinds := []struct{ typicalKey, suffix string }{
		{"application.id", " Streams"},
		{"buffer.memory", " producer"},
		{"fetch.min.bytes", " consumer"},
	}
	for _, kind := range kinds {
		if software == "apache-kafka-java" && configValue(config, kind.typicalKey) != "" {
			return kind.suffix
		}
	}
	return ""
}

// configValue returns the value of key in a pushed configuration, or "" if the key is missing.
func configValue(config *protocol.DescribeClientConfigsResponseConfiguration, key string) string {
	i := slices.IndexFunc(config.Entries, func(e protocol.DescribeClientConfigsResponseEntry) bool { return e.Key == key })
	if i < 0 {
		return ""
	}
	return config.Entries[i].Value
}

// PushedDifference is one key whose values differ among the instances of an application.
type PushedDifference struct {
	Application string        `json:"application"`
	Instances   int           `json:"instances"`
	Key         string        `json:"key"`
	Values      []PushedValue `json:"values"` // the most common value comes first
}

// PushedValue is one value of a [PushedDifference].
type PushedValue struct {
	Value     *string  `json:"value"` // null if the key was not pushed
	Instances int      `json:"instances"`
	Who       []string `json:"who"` // the client ID and address of each instance
}

// differences returns the config keys whose values differ between the application's instances. It skips keys that are
// redacted for any instance, and keys that identify an instance, such as client.id.
func (a *application) differences() []PushedDifference {
	redactedByKey := map[string]bool{}
	for _, inst := range a.instances {
		for _, e := range inst.configuration.Entries {
			redactedByKey[e.Key] = redactedByKey[e.Key] || e.Redacted
		}
	}
	for _, identityKey := range []string{"client.id", "group.instance.id", "transactional.id"} {
		delete(redactedByKey, identityKey)
	}
	var diffs []PushedDifference
	for _, key := range slices.Sorted(maps.Keys(redactedByKey)) {
		if redacted := redactedByKey[key]; redacted {
			continue
		}
		if values := a.values(key); len(values) > 1 {
			diffs = append(diffs, PushedDifference{Application: a.name, Instances: len(a.instances), Key: key, Values: values})
		}
	}
	return diffs
}

// values returns the distinct values of a config key, each with the instances that have it. The most common value comes
// first. Instances that did not push the key share a nil value.
func (a *application) values(key string) []PushedValue {
	const absent = "\x00" // cannot be a real value, because the broker escapes control characters
	namesByValue := map[string][]string{}
	for _, inst := range a.instances {
		value := absent
		for _, e := range inst.configuration.Entries {
			if e.Key == key {
				value = e.Value
			}
		}
		namesByValue[value] = append(namesByValue[value], inst.name())
	}
	var values []PushedValue
	for value, names := range namesByValue {
		v := PushedValue{Instances: len(names), Who: names}
		if value != absent {
			v.Value = &value
		}
		values = append(values, v)
	}
	slices.SortFunc(values, func(a, b PushedValue) int {
		return cmp.Or(cmp.Compare(b.Instances, a.Instances), cmp.Compare(a.Text(), b.Text()))
	})
	return values
}

// Text returns the value for display.
func (v PushedValue) Text() string {
	if v.Value == nil {
		return "(not pushed)"
	}
	return textfmt.Printable(*v.Value)
}

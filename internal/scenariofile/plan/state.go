package plan

import (
	"cmp"
	"maps"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// State is the lab between two steps. It has the file's values, never the runner's. States share what a step leaves as it is, so
// nothing in them may be changed.
type State struct {
	Nodes  map[string]Node
	Groups map[string]Group
	Quotas map[Quota]float64
}

// Node is the state of a node.
type Node struct {
	Stopped, Paused bool
	// Static has the version and the configs of the node's latest start.
	Static *topology.Node
	// Dynamic has the configs that config steps have set and not deleted.
	Dynamic map[string]topology.ConfigChange
}

// Group is the state of a client group.
type Group struct {
	Running      bool
	Disconnected bool   // a step has disconnected it, and no later one has connected it
	Password     string // that its clients send

	// unloaded has, by action, the step whose change of the group's own credentials its applications have not loaded yet.
	unloaded map[topology.Action]*Step
}

// Quota is one quota of one entity. The parts that the entity lacks are "".
type Quota struct{ User, ClientID, IP, Name string }

func quotaOf(q *topology.Quota, name string) Quota {
	return Quota{User: q.Entity["user"], ClientID: q.Entity["client-id"], IP: q.Entity["ip"], Name: name}
}

func (p *Plan) initialState() *State {
	s := &State{Nodes: map[string]Node{}, Groups: map[string]Group{}, Quotas: map[Quota]float64{}}
	for i := range p.File.Nodes {
		n := &p.File.Nodes[i]
		s.Nodes[n.Name] = Node{Static: n}
	}
	for _, c := range p.groups() {
		s.Groups[c.Name] = Group{Password: c.User.Password}
	}
	return s
}

func stateAfter(s *Step) *State {
	return &State{Nodes: nodesAfter(s), Groups: groupsAfter(s), Quotas: quotasAfter(s)}
}

func nodesAfter(s *Step) map[string]Node {
	changesProcess := s.Does.Starts || s.Does.Ends || s.Does.Pauses || s.Does.Resumes
	if !changesProcess && len(s.Configs) == 0 {
		return s.Before.Nodes
	}
	nodes := maps.Clone(s.Before.Nodes)
	for _, name := range s.Names {
		n := nodes[name]
		if changesProcess {
			n.Stopped = s.Does.Stops()
			n.Paused = s.Does.Pauses
		}
		if s.Does.Starts {
			n.Static = withSettings(n.Static, s.settings(name))
			n.Static.Version = cmp.Or(s.Version, n.Static.Version)
		} else {
			n.Dynamic = dynamicAfter(s, name)
		}
		nodes[name] = n
	}
	return nodes
}

func dynamicAfter(s *Step, node string) map[string]topology.ConfigChange {
	dynamic := map[string]topology.ConfigChange{}
	maps.Copy(dynamic, s.Before.Nodes[node].Dynamic)
	for _, c := range s.Configs {
		switch {
		case c.Node != node:
		case c.Value == "":
			delete(dynamic, c.Key)
		default:
			dynamic[c.Key] = c
		}
	}
	return dynamic
}

func groupsAfter(s *Step) map[string]Group {
	startsOrStops := s.Does.Connects || s.Does.Disconnects
	if !startsOrStops && !s.Does.ChangesCredentials {
		return s.Before.Groups
	}
	groups := maps.Clone(s.Before.Groups)
	for name, g := range groups {
		if startsOrStops && s.IsAbout(name) {
			g.Running = s.Does.Connects
			g.Disconnected = s.Does.Disconnects
		}
		if s.Does.Connects && s.IsAbout(name) {
			g.unloaded = nil
		}
		if s.changesOwnCredentials(name) {
			g.Password = cmp.Or(s.Passwords[name], g.Password)
			g.unloaded = with(g.unloaded, s.Action, s)
		}
		groups[name] = g
	}
	return groups
}

// with returns a copy of a map that also has this key.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	changed := map[K]V{}
	maps.Copy(changed, m)
	changed[key] = value
	return changed
}

func quotasAfter(s *Step) map[Quota]float64 {
	if len(s.Quota.Set)+len(s.Quota.Remove) == 0 {
		return s.Before.Quotas
	}
	quotas := maps.Clone(s.Before.Quotas)
	for _, name := range s.Quota.Remove {
		delete(quotas, quotaOf(&s.Quota, name))
	}
	for name, value := range s.Quota.Set {
		quotas[quotaOf(&s.Quota, name)] = value
	}
	return quotas
}

// Config returns the value of a config that is in effect; "" if the file does not set it.
func (n Node) Config(key string) string {
	return cmp.Or(n.Dynamic[key].Value, n.Static.Config[key])
}

// inEffect returns the node as if its dynamic configs were in its server.properties.
func (n Node) inEffect() *topology.Node {
	var settings []setting
	for key, c := range n.Dynamic {
		if config, _ := kafkaconfig.Resolve(key); !config.OnlyDynamic {
			settings = append(settings, setting{where: c.At.String(), key: key, value: c.Value})
		}
	}
	return withSettings(n.Static, settings)
}

// setting is a value for a broker config, and where it was given.
type setting struct {
	where, key, value string
	deleted           bool // for a dynamic config, value is the static one, which applies again
}

// settings returns what a step changes on one node.
func (s *Step) settings(node string) []setting {
	var all []setting
	for _, c := range s.Configs {
		if c.Node != node {
			continue
		}
		one := setting{where: c.At.String(), key: c.Key, value: c.Value, deleted: c.Value == ""}
		if one.deleted && !s.Does.Starts {
			one.value = s.Before.Nodes[node].Static.Config[c.Key]
		}
		all = append(all, one)
	}
	return all
}

// withSettings returns a changed copy of a node.
func withSettings(n *topology.Node, settings []setting) *topology.Node {
	changed := *n
	source := *cmp.Or(n.ConfigSource, &topology.ConfigSource{})
	source.Places = maps.Collect(maps.All(source.Places))
	changed.ConfigSource = &source
	changed.Config = maps.Collect(maps.All(n.Config))
	for _, c := range settings {
		changed.Config[c.key] = c.value
		source.Places[c.key] = c.where
	}
	return &changed
}

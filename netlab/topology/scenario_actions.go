package topology

import (
	"math"
	"net/netip"
	"slices"
	"strings"
)

// action resolves the step's action, which is at path.
func (r *stepResolver) action(path string, f *FileStep, s *Step) {
	switch s.Action {
	case ActionConnect, ActionDisconnect:
		r.groupAction(path, s)
	case ActionStop, ActionStart, ActionKill, ActionRestart, ActionAwait, ActionPause, ActionResume:
		noNode := func(name string) bool { return r.lab.NodeNamed(name) == nil }
		if s.Action == ActionAwait && slices.ContainsFunc(s.Names, noNode) || slices.ContainsFunc(s.Names, r.isProgram) {
			r.programAction(path, s)
		} else {
			r.nodeAction(path, s)
		}
	case ActionCut, ActionHeal:
		r.cutAction(path, s)
	case ActionLink:
		r.linkAction(path, f.Link, s)
	case ActionConfig:
		r.configAction(path, f.Config, s)
	case ActionACLs:
		s.AddACLs, s.RemoveACLs = r.acls(path+".add", f.ACLs.Add), r.acls(path+".remove", f.ACLs.Remove)
		if len(s.AddACLs)+len(s.RemoveACLs) == 0 {
			r.at(path, "acls needs add or remove, with a list of ACLs")
		}
		return
	case ActionQuota:
		s.Quota = r.quota(path, &f.Quota)
		return
	case ActionCertificate:
		r.certificateAction(path, &f.Certificate, s)
	case ActionTrust:
		r.trustAction(path, f.Trust, s)
	case ActionPassword:
		r.passwordAction(path, f.Password, s)
	case ActionUsePassword:
		r.passwordAction(path, f.UsePassword, s)
	case ActionExec:
		r.execAction(path, &f.Exec, s)
	case ActionNone:
	}
	if len(s.Names)+len(s.Programs) == 0 {
		r.at(path, "%s is empty", s.Action)
	}
}

func (r *stepResolver) groupAction(path string, s *Step) {
	connect := s.Action == ActionConnect
	for _, name := range s.Names {
		switch {
		case !r.among(path, "client group", name, r.scope.Groups):
		case connect && r.connected[name]:
			r.at(path, "group %s is already started: disconnect it first", name)
		case !connect && !r.connected[name]:
			r.at(path, "group %s is not started: connect it first", name)
		}
		r.connected[name] = connect
	}
}

func (r *stepResolver) nodeAction(path string, s *Step) {
	kind, known := "node", r.lab.nodeNames(func(*Node) bool { return true })
	if s.Action == ActionStop && len(r.programs) > 0 {
		kind, known = "node or program", append(known, natural(r.programs)...)
	}
	does := s.Action.traits()
	endsPause := does.Resumes || does.Signals()
	for _, name := range s.Names {
		switch {
		case !r.among(path, kind, name, known):
		case does.Resumes && !r.paused[name]:
			r.at(path, "node %s is not paused", name)
		case r.paused[name] && !endsPause:
			r.at(path, "node %s is paused: resume it first", name)
		case does.Starts && !does.Ends && !r.stopped[name]:
			r.at(path, "node %s is already running: stop or kill it first, or use restart", name)
		case !does.Starts && r.stopped[name]:
			r.at(path, "node %s is already stopped", name)
		}
		r.stopped[name] = does.Stops()
		r.paused[name] = does.Pauses
	}
}

func (r *stepResolver) members() []string {
	return append(r.lab.nodeNames(func(*Node) bool { return true }), r.lab.subnetNames()...)
}

func (r *stepResolver) cutAction(path string, s *Step) {
	if len(s.Names) != 2 || s.Names[0] == s.Names[1] {
		r.at(path, "%s needs two different nodes or subnets (example: [wan, broker1])", s.Action)
		return
	}
	a, b := min(s.Names[0], s.Names[1]), max(s.Names[0], s.Names[1])
	if r.among(path, "node or subnet", a, r.members()) && r.among(path, "node or subnet", b, r.members()) &&
		s.Action == ActionHeal && !r.cut[[2]string{a, b}] {
		r.at(path, "no earlier step has cut %s from %s", a, b)
	}
	r.cut[[2]string{a, b}] = s.Action == ActionCut
}

func (r *stepResolver) linkAction(path string, links map[string]FileLink, s *Step) {
	s.Names, s.Links = natural(links), map[string]LinkChange{}
	for _, name := range s.Names {
		at := path + "." + name
		if !r.among(at, "subnet", name, r.lab.subnetNames()) {
			continue
		}
		if links[name] == (FileLink{}) {
			r.at(at, "the link change is empty: want rtt, jitter, loss, idle-timeout or on-idle")
		}
		from, changed := r.links[name]
		if !changed {
			from = *r.lab.EnableLink(name)
		}
		s.Links[name], r.links[name] = r.linkChange(at, links[name], from)
	}
}

func (r *stepResolver) configAction(path string, configs map[string]map[string]Text, s *Step) {
	s.Names = natural(configs)
	for _, node := range s.Names {
		at := path + "." + node
		switch {
		case !r.among(at, "broker", node, r.scope.Nodes):
		case r.stopped[node]:
			r.at(at, "node %s is stopped in this step: start it first", node)
		case len(configs[node]) == 0:
			r.at(at, "the config change is empty: want KEY: VALUE")
		}
		for _, key := range inFileOrder(r.resolver, at, configs[node]) {
			s.Configs = append(s.Configs, ConfigChange{r.position(at + "." + key), node, key, string(configs[node][key])})
		}
	}
}

func (r *stepResolver) quotaEntity(path string, f *FileQuota) map[string]string {
	entity, names := map[string]string{}, map[string]string{"user": f.User, "client-id": f.ClientID, "ip": f.IP}
	for _, kind := range natural(names) {
		switch at := path + "." + kind; {
		case names[kind] == "*":
			r.at(at, "a quota has no wildcards: for every %s, write %q", kind, DefaultEntity)
			return nil
		case names[kind] != "":
			entity[kind] = names[kind]
		case r.written(at):
			r.at(at, "%s is empty: want a name or %q, or remove the key", kind, DefaultEntity)
			return nil
		}
	}
	switch _, err := netip.ParseAddr(f.IP); {
	case len(entity) == 0 || f.IP != "" && len(entity) > 1:
		r.at(path, "a quota is for a user, a client-id, both of them, or an ip")
	case f.IP != "" && f.IP != DefaultEntity && err != nil:
		r.at(path+".ip", "invalid ip %.100q: want one address, or %s", f.IP, DefaultEntity)
	case strings.HasPrefix(f.User, "User:"):
		r.at(path+".user", "write the user %.100q without User:", f.User)
	case f.User != "":
		r.quotaUser(path+".user", f.User)
	}
	return entity
}

func (r *stepResolver) quota(path string, f *FileQuota) Quota {
	q := Quota{Entity: r.quotaEntity(path, f), Set: map[string]float64{}}
	const perIP, most = "connection_creation_rate", 1 << 53
	values := map[string]Text{
		"producer_byte_rate": f.ProducerByteRate, "consumer_byte_rate": f.ConsumerByteRate,
		"request_percentage": f.RequestPercentage, "controller_mutation_rate": f.ControllerMutationRate, perIP: f.ConnectionCreationRate,
	}
	given := slices.DeleteFunc(natural(values), func(key string) bool { return values[key] == "" && !r.written(path+"."+key) })
	if len(given) == 0 {
		r.at(path, "the quota has no value: want one of %s", strings.Join(natural(values), ", "))
	}
	for _, key := range given {
		n, ok := inRange(string(values[key]), 0, most)
		switch {
		case (key == perIP) != (f.IP != ""):
			r.at(path+"."+key, "%s is for an ip, and the other quotas are for a user or a client-id", perIP)
		case values[key] == "none":
			q.Remove = append(q.Remove, key)
		case !ok || n == 0:
			r.at(path+"."+key, "invalid %s %.100q: want a number above 0, or none to remove the quota", key, values[key])
		case n != math.Trunc(n) && key != "request_percentage" && key != "controller_mutation_rate":
			r.at(path+"."+key, "invalid %s %.100q: want a whole number", key, values[key])
		case key == perIP && n > math.MaxInt32:
			r.at(path+"."+key, "invalid %s %.100q: want at most %d", key, values[key], math.MaxInt32)
		default:
			q.Set[key] = n
		}
	}
	return q
}

// quotaUser refuses a misspelled user. It accepts other unknown names, because mapping rules can make any principal.
func (r *stepResolver) quotaUser(path, name string) {
	var known []string
	for _, u := range r.lab.Users {
		known = append(known, u.Name, u.SASLName())
	}
	if hint := nearest(name, slices.Clone(known)); !slices.Contains(known, name) && strings.Contains(hint, "did you mean") {
		r.at(path, "unknown user %.100q%s", name, hint)
	}
}

package topology

import (
	"cmp"
	"slices"
	"time"
)

// FirstCA is the name of the CA that issues the certificates that a lab starts with.
const FirstCA = "lab"

// FileCertificate is a new certificate for a user or a broker, with the same subject and names as the original one.
type FileCertificate struct {
	// The user who gets the certificate.
	User string `json:"user,omitempty"`
	// Client groups of that user that keep the certificate they have, as a thief does.
	Except Strings `json:"except,omitempty"`
	// Instead of "user": the broker that gets the certificate for its client listeners.
	Node string `json:"node,omitempty"`
	// The name of the CA that issues the certificate. A new name creates a CA. Default: "lab", the lab's first CA.
	CA string `json:"ca,omitempty"`
	// The time after which the certificate expires, such as 2s. Default: a year.
	ValidFor Text `json:"valid-for,omitempty"`
}

// Certificate is a new certificate for either a user or a node.
type Certificate struct {
	User     string        `json:"user,omitempty"`
	Except   []string      `json:"except,omitempty"` // the groups of User that keep their certificate
	Node     string        `json:"node,omitempty"`
	CA       string        `json:"ca"`
	ValidFor time.Duration `json:"validFor,omitempty"` // 0 for one year
}

// IsFor reports whether a group gets the certificate.
func (c *Certificate) IsFor(group *Clients) bool {
	return c.User != "" && c.User == group.User.Name && !slices.Contains(c.Except, group.Name)
}

// resolveCertificateAction resolves a "certificate" action, which must name either a user or a broker.
func (r *stepResolver) resolveCertificateAction(path string, f *FileCertificate, step *Step) {
	step.Names = []string{cmp.Or(f.User, f.Node)}
	step.Certificate = Certificate{
		User: f.User, Except: f.Except, Node: f.Node, CA: FirstCA,
		ValidFor: r.parseDuration(path, "valid-for", f.ValidFor, 0),
	}
	if f.CA != "" || r.isWritten(path+".ca") {
		step.Certificate.CA = f.CA
		r.checkName(path+".ca", f.CA)
	}
	switch {
	case (f.User == "") == (f.Node == ""):
		r.errorAt(path, "a certificate is for either a user or a node (example: {user: alice, valid-for: 2s})")
	case f.Node != "" && len(f.Except) > 0:
		r.errorAt(path+".except", "except names groups of a user, and this certificate is for a node: remove it")
	case f.Node != "":
		r.checkKnown(path+".node", "broker", f.Node, r.scope.Nodes)
	default:
		users := make([]string, len(r.lab.Users))
		for i := range users {
			users[i] = r.lab.Users[i].Name
		}
		if r.checkKnown(path+".user", "user", f.User, users) {
			r.checkGroupsOfUser(path+".except", f.User, f.Except)
		}
	}
}

// checkGroupsOfUser reports the names that are not client groups of a user.
func (r *stepResolver) checkGroupsOfUser(path, user string, names []string) {
	var own []string
	for i := range r.groups {
		if r.groups[i].User.Name == user {
			own = append(own, r.groups[i].Name)
		}
	}
	for _, name := range names {
		r.checkKnown(path, "group of user "+user, name, own)
	}
}

// resolveTrustAction resolves a "trust" action. trust holds the names of the CAs to accept, by broker or client group.
func (r *stepResolver) resolveTrustAction(path string, trust map[string]Strings, step *Step) {
	step.Names, step.Trust = naturalKeys(trust), map[string][]string{}
	for _, name := range step.Names {
		keyPath := path + "." + name
		switch {
		case !r.checkKnown(keyPath, "broker or client group", name, slices.Concat(r.scope.Nodes, r.scope.Groups)):
		case r.lab.NodeNamed(name) != nil && slices.Contains(r.scope.Groups, name):
			r.errorAt(keyPath, "%s is both a node and a client group: rename one of them", name)
		case len(trust[name]) == 0:
			r.errorAt(keyPath, "%s would trust no CA: want a list of names (example: [%s, new])", name, FirstCA)
		}
		for _, ca := range trust[name] {
			r.checkName(keyPath, ca)
		}
		step.Trust[name] = slices.Compact(slices.Sorted(slices.Values(trust[name])))
	}
}

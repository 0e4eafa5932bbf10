package topology

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

const acceptedKey = "accepted"

// Accepted is a node's "accepted" key: the values of its config-file that the user has accepted without a test.
type Accepted struct {
	Values    map[string]string
	At        Position            // of the key, which may be under "defaults"
	Positions map[string]Position // of each entry
}

// decodeAccepted decodes an "accepted" key, in which variables are not replaced. A key without a value is an empty
// mapping, because that remains when its last line is deleted.
func (d *decoder) decodeAccepted(e mappingEntry, dest reflect.Value, depth int) {
	if e.value.Type() == ast.NullType {
		dest.Set(reflect.MakeMap(dest.Type()))
		return
	}
	d.literal = true
	d.decodeValue(e.path, e.value, dest, depth)
	d.literal = false
}

// resolveAccepted returns the "accepted" key of the node at path, or nil if it has none.
func (r *resolver) resolveAccepted(path string, fileNode FileNode) *Accepted {
	if fileNode.Accepted == nil {
		return nil
	}
	path += "." + acceptedKey
	accepted := &Accepted{Values: toStringMap(fileNode.Accepted), At: r.position(path), Positions: map[string]Position{}}
	for key := range fileNode.Accepted {
		accepted.Positions[key] = r.position(path + "." + key)
	}
	return accepted
}

// renameAdvice says how to edit a group whose listener is no longer in the config-file of a node with "accepted". It
// returns "" for any other node. current are the node's listeners for clients.
func (n *Node) renameAdvice(name string, current []Listener) string {
	if n.ConfigSource == nil || n.ConfigSource.Accepted == nil {
		return ""
	}
	oldPorts := map[string]string{}
	for _, entry := range kafkaconfig.SplitList(strings.ToUpper(n.ConfigSource.Accepted.Values["listeners"])) {
		oldName, _, _ := strings.Cut(entry, "://")
		oldPorts[oldName] = entry[strings.LastIndex(entry, ":")+1:]
	}
	oldPort, wasThere := oldPorts[strings.ToUpper(name)]
	added := slices.DeleteFunc(slices.Clone(current), func(l Listener) bool { return oldPorts[l.Name] != "" })
	if i := slices.IndexFunc(added, func(l Listener) bool { return strconv.Itoa(int(l.Port)) == oldPort }); i >= 0 {
		added = added[i : i+1]
	}
	switch {
	case !wasThere, len(added) > 1: // a similar name would be a guess
		var names []string
		for _, l := range current {
			names = append(names, l.Name)
		}
		return ": change this line to one of " + strings.Join(names, ", ") + ", or delete the group"
	case len(added) == 0:
		return ": if it was removed on purpose, delete this group, also from the steps"
	}
	return ": if it was renamed, change this line to listener: " + added[0].Name
}

package configpush

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// Log, Store and Fault are the names of the built-in policies.
const (
	Log   = "log"
	Store = "store"
	Fault = "fault"
)

// Own returns the names of the built-in policies.
func Own() []string { return []string{Log, Store, Fault} }

// registered holds the policies and property keys that embedding programs have added. Like the drivers of database/sql,
// they are global because they must exist before the configuration that names them is read.
var registered = struct { //nolint:gochecknoglobals // policies are registered before any broker exists
	sync.Mutex

	byName map[string]func() Policy
	keys   []string
}{byName: map[string]func() Policy{}}

// Register adds a policy constructor under a name that client.config.policy.class.name can select. Call it before
// [broker.LoadConfig]. Like [sql.Register], it panics if the name is taken or the constructor is nil. It also panics if
// the name is empty or belongs to a built-in policy.
func Register(name string, newPolicy func() Policy) {
	registered.Lock()
	defer registered.Unlock()
	_, isTaken := registered.byName[name]
	isBuiltin := slices.Contains(Own(), name)
	if isTaken || isBuiltin || name == "" || newPolicy == nil {
		panic(fmt.Sprintf("configpush: Register(%q): the name is empty or taken, or the function is nil", name))
	}
	registered.byName[name] = newPolicy
}

// DeclareKeys declares the broker properties that a registered policy reads, so that [broker.LoadConfig] does not
// report them as unknown. Call it together with [Register]. The policy must validate their values in Configure.
func DeclareKeys(keys ...string) {
	registered.Lock()
	defer registered.Unlock()
	registered.keys = append(registered.keys, keys...)
}

// DeclaredKeys returns the properties that were passed to [DeclareKeys].
func DeclaredKeys() []string {
	registered.Lock()
	defer registered.Unlock()
	return slices.Clone(registered.keys)
}

// Lookup returns the policy constructor that [Register] added under name.
func Lookup(name string) (newPolicy func() Policy, ok bool) {
	registered.Lock()
	defer registered.Unlock()
	newPolicy, ok = registered.byName[name]
	return newPolicy, ok
}

// Names returns the valid values of client.config.policy.class.name, sorted.
func Names() []string {
	registered.Lock()
	defer registered.Unlock()
	return slices.Sorted(maps.Keys(withBuiltins(registered.byName)))
}

// withBuiltins returns a copy of m that also has the names of the built-in policies, with nil constructors.
func withBuiltins(m map[string]func() Policy) map[string]func() Policy {
	merged := maps.Clone(m)
	for _, name := range Own() {
		merged[name] = nil
	}
	return merged
}

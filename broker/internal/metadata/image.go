package metadata

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// ScramCredential holds the salt and keys that a broker stores in place of a user's password.
type ScramCredential struct {
	Mechanism  string // SCRAM-SHA-256 or SCRAM-SHA-512
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
	Iterations int32
}

// Image is the cluster's metadata at one offset of the log. It is immutable and safe for concurrent use. Callers must
// not modify the maps and slices that its methods return.
type Image struct {
	offset             int64
	clusterID          string
	scram              *table[string, userScram]
	configs            *table[Resource, map[string]string]
	quotas             *table[string, Quota] // keyed by Entity.Identity
	features           map[string]int16
	featureEpoch       int64                // number of SetFeature records applied so far
	writers            map[int32]writerMark // the last entry of each node, to detect duplicates
	brokers            map[int32]Broker
	aclDigest          digest        // order-independent hash of the ACLs; the ACLs themselves are in the store's index
	hash               func() string // calls computeHash once, and caches the result
	snapshot           snapshotMark
	bytesSinceSnapshot int64 // total size of the entries since the last snapshot
}

// userScram holds a user's credentials, indexed by scramIndex.
type userScram [2]*ScramCredential

func emptyImage() *Image {
	i := &Image{
		scram:    newTable[string, userScram](),
		configs:  newTable[Resource, map[string]string](),
		quotas:   newTable[string, Quota](),
		features: map[string]int16{},
		writers:  map[int32]writerMark{},
		brokers:  map[int32]Broker{},
	}
	i.hash = sync.OnceValue(i.computeHash)
	return i
}

// Offset returns the offset of the next entry to apply. The image reflects all entries before it.
func (i *Image) Offset() int64 { return i.offset }

// ClusterID returns the ID of the cluster that the log belongs to.
func (i *Image) ClusterID() string { return i.clusterID }

// Scram returns the credential of user for mechanism.
func (i *Image) Scram(user, mechanism string) (ScramCredential, bool) {
	index := scramIndex(mechanism)
	if index < 0 {
		return ScramCredential{}, false
	}
	credentials, _ := i.scram.get(user)
	if credentials[index] == nil {
		return ScramCredential{}, false
	}
	return *credentials[index], true
}

// Users returns the names of all users that have a SCRAM credential, sorted.
func (i *Image) Users() []string {
	names := make([]string, 0, i.scram.len)
	for name := range i.scram.all() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// UserScram returns the credentials of user, at most one per mechanism, sorted by mechanism.
func (i *Image) UserScram(user string) []ScramCredential {
	byMechanism, _ := i.scram.get(user)
	var credentials []ScramCredential
	for _, c := range byMechanism {
		if c != nil {
			credentials = append(credentials, *c)
		}
	}
	return credentials
}

// Configs returns the dynamic configs of a resource, keyed by name, or nil if it has none.
func (i *Image) Configs(r Resource) map[string]string {
	c, _ := i.configs.get(r)
	return c
}

// Resources returns every resource of type t that has dynamic configs, sorted by name.
func (i *Image) Resources(t ResourceType) []Resource {
	var resources []Resource
	for r := range i.configs.all() {
		if r.Type == t {
			resources = append(resources, r)
		}
	}
	slices.SortFunc(resources, func(a, b Resource) int { return cmp.Compare(a.Name, b.Name) })
	return resources
}

// Quota returns the quotas that are set on exactly this entity, keyed by name, or nil if it has none.
func (i *Image) Quota(e Entity) map[string]float64 {
	q, _ := i.quotas.get(e.Identity())
	return q.Values
}

// Quotas returns all entities that have quotas, in a stable order.
func (i *Image) Quotas() []Quota {
	byEntity := maps.Collect(i.quotas.all())
	quotas := make([]Quota, 0, len(byEntity))
	for _, k := range slices.Sorted(maps.Keys(byEntity)) {
		quotas = append(quotas, byEntity[k])
	}
	return quotas
}

// Feature returns the finalized level of a feature, or 0 if it has none.
func (i *Image) Feature(name string) int16 { return i.features[name] }

// Features returns the finalized features and their levels.
func (i *Image) Features() map[string]int16 { return i.features }

// FeatureEpoch returns a number that grows with every feature change, as ApiVersions requires of the finalized features
// epoch.
func (i *Image) FeatureEpoch() int64 { return i.featureEpoch }

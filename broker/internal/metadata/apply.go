package metadata

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// MetadataVersion is the name of the feature whose level determines which records the log accepts.
const MetadataVersion = "metadata.version"

// writerMark identifies the last entry of one node that was applied or rejected.
type writerMark struct {
	incarnation int64
	sequence    uint64
}

// covers reports whether an entry of the same node, with this incarnation and sequence number, is not newer than the
// marked entry.
func (m writerMark) covers(incarnation int64, sequence uint64) bool {
	return incarnation < m.incarnation || incarnation == m.incarnation && sequence <= m.sequence
}

// imageBuilder applies log entries to an image to build the next one. The result must depend only on the entry and the
// previous image, because every broker of a cluster applies the same log. It is used by one goroutine.
type imageBuilder struct {
	offset             int64
	clusterID          string
	scram              *tableEdit[string, userScram]
	configs            *tableEdit[Resource, map[string]string]
	quotas             *tableEdit[string, Quota]
	features           map[string]int16
	featureEpoch       int64
	writers            map[int32]writerMark
	brokers            map[int32]Broker
	acls               *acl.Index // the store's index, modified in place
	aclDigest          digest     // order-independent hash of the ACLs in the index
	snapshot           snapshotMark
	bytesSinceSnapshot int64
	pendingACLs        []aclChange // ACL changes of the current entry, not yet in the index
	// pendingByBinding holds, for each ACL in pendingACLs[:pendingIndexed], whether it exists after those changes.
	// hasACL brings both fields up to date when it is called.
	pendingByBinding map[acl.Binding]bool
	pendingIndexed   int

	// ownedConfigs and ownedQuotas mark the resources and entities whose map of values belongs to this builder alone.
	// Such a map may be modified in place. Any other map must be copied first, because an image may share it.
	ownedConfigs map[Resource]bool
	ownedQuotas  map[string]bool
	ownsBrokers  bool // no image shares the brokers map, so it may be modified without copying it first

	// changedQuotas holds the entity of each quota record, by identity, even if the record's entry was then undone.
	changedQuotas map[string]Entity

	undo []func() // functions that undo the records of the current entry
	// keepUndo makes the put methods add to undo. It is false for an entry with a single record, because that record is
	// checked before anything changes.
	keepUndo bool
}

// newImageBuilder returns a builder that starts with the contents of the given image. The builder does not modify the
// image, but modifies the ACL index in place.
func newImageBuilder(from *Image, acls *acl.Index) *imageBuilder {
	return &imageBuilder{
		acls:               acls,
		pendingByBinding:   map[acl.Binding]bool{},
		offset:             from.offset,
		clusterID:          from.clusterID,
		scram:              newTableEdit(from.scram),
		configs:            newTableEdit(from.configs),
		quotas:             newTableEdit(from.quotas),
		features:           maps.Clone(from.features),
		featureEpoch:       from.featureEpoch,
		writers:            maps.Clone(from.writers),
		brokers:            from.brokers,
		aclDigest:          from.aclDigest,
		snapshot:           from.snapshot,
		bytesSinceSnapshot: from.bytesSinceSnapshot,
		ownedConfigs:       map[Resource]bool{},
		ownedQuotas:        map[string]bool{},
		changedQuotas:      map[string]Entity{},
	}
}

// image returns the current state as an immutable image. The builder stays usable: it gives up the ownership of the
// maps that it now shares with the image, so it copies them before any later change.
func (b *imageBuilder) image() *Image {
	clear(b.ownedConfigs)
	clear(b.ownedQuotas)
	b.ownsBrokers = false
	i := &Image{
		offset:             b.offset,
		clusterID:          b.clusterID,
		scram:              b.scram.freeze(),
		configs:            b.configs.freeze(),
		quotas:             b.quotas.freeze(),
		features:           maps.Clone(b.features),
		featureEpoch:       b.featureEpoch,
		writers:            maps.Clone(b.writers),
		brokers:            b.brokers,
		aclDigest:          b.aclDigest,
		snapshot:           b.snapshot,
		bytesSinceSnapshot: b.bytesSinceSnapshot,
	}
	i.hash = sync.OnceValue(i.computeHash)
	return i
}

// apply applies all records of an entry, or none if a record is rejected. In both cases the entry is recorded in
// b.writers as the last entry of the node that wrote it. An entry that is not newer than the recorded entry is a
// duplicate, or comes from an older incarnation of the node. Then nothing changes, and the repeated result is true.
func (b *imageBuilder) apply(e *entry) (repeated bool, rejected *RejectedError) {
	lastApplied := b.writers[e.node]
	if lastApplied.covers(e.incarnation, e.sequence) {
		return true, nil
	}
	b.writers[e.node] = writerMark{incarnation: e.incarnation, sequence: e.sequence}
	b.undo = b.undo[:0]
	b.keepUndo = len(e.records) > 1
	for i, r := range e.records {
		rejection := b.check(r)
		if rejection == nil {
			b.put(r)
			continue
		}
		for _, undo := range slices.Backward(b.undo) {
			undo()
		}
		b.clearPendingACLs()
		rejection.Index = i
		rejection.offset = b.offset
		return false, rejection
	}
	clear(b.undo)
	b.flushACLs()
	return false, nil
}

// aclChange adds or removes one ACL.
type aclChange struct {
	binding acl.Binding
	add     bool
}

// flushACLs applies the pending ACL changes to the index and to aclDigest. It is called once the whole entry has been
// accepted.
func (b *imageBuilder) flushACLs() {
	var scratch writer
	for _, c := range b.pendingACLs {
		// Comparing the index's length before and after shows whether the change had an effect. That is safe, because
		// no other goroutine modifies the index.
		before := b.acls.Len()
		if c.add {
			b.acls.Add(c.binding)
		} else {
			b.acls.Remove(c.binding)
		}
		switch after := b.acls.Len(); {
		case after > before:
			b.aclDigest.add(recordDigest(&scratch, AddACL{Binding: c.binding}))
		case after < before:
			b.aclDigest.remove(recordDigest(&scratch, AddACL{Binding: c.binding}))
		}
	}
	b.clearPendingACLs()
}

func (b *imageBuilder) clearPendingACLs() {
	b.pendingACLs = b.pendingACLs[:0]
	b.pendingIndexed = 0
	clear(b.pendingByBinding)
}

// hasACL reports whether an ACL exists, taking the pending changes of the current entry into account.
func (b *imageBuilder) hasACL(binding acl.Binding) bool {
	for _, c := range b.pendingACLs[b.pendingIndexed:] {
		b.pendingByBinding[c.binding] = c.add
	}
	b.pendingIndexed = len(b.pendingACLs)
	if present, ok := b.pendingByBinding[binding]; ok {
		return present
	}
	return b.acls.Has(binding)
}

// check returns the reason for rejecting a record in the current state, or nil if it can be applied.
func (b *imageBuilder) check(r Record) *RejectedError {
	if err := r.validate(); err != nil {
		return &RejectedError{Record: r, Detail: err.Error(), Err: ErrInvalid}
	}
	switch r := r.(type) {
	case SetScram:
		if b.features[MetadataVersion] < metadataVersionScram {
			return &RejectedError{Record: r, Detail: "SCRAM needs metadata.version 3.5-IV2", Err: ErrUnsupported}
		}
	case RemoveScram:
		credentials, _ := b.scram.get(r.User)
		if credentials[scramIndex(r.Mechanism)] == nil {
			return &RejectedError{
				Record: r, Detail: fmt.Sprintf("user %q has no %s credential", r.User, r.Mechanism), Err: ErrNotFound,
			}
		}
	case AddACL:
		return b.checkACL(r)
	case RemoveACL:
		if !b.hasACL(r.Binding) {
			return &RejectedError{Record: r, Detail: r.String(), Err: ErrNotFound}
		}
	case SetFeature:
		return b.checkLevel(r)
	case RegisterBroker:
		return b.checkRegister(r)
	case FenceBroker:
		if old, ok := b.brokers[r.ID]; !ok || old.Fenced || old.Epoch != r.Epoch {
			return &RejectedError{
				Record: r, Detail: fmt.Sprintf("live broker %d of epoch %d", r.ID, r.Epoch), Err: ErrNotFound,
			}
		}
	case UnregisterBroker:
		if _, ok := b.brokers[r.ID]; !ok {
			return &RejectedError{Record: r, Detail: fmt.Sprintf("broker %d", r.ID), Err: ErrNotFound}
		}
	case snapshotTaken:
		return b.checkSnapshot(r)
	case setCluster:
		if b.clusterID != "" {
			return &RejectedError{Record: r, Detail: "the log belongs to cluster " + b.clusterID, Err: ErrInvalid}
		}
	}
	return nil
}

// checkACL validates an ACL against the metadata.version that is finalized at this point of the log. So all brokers
// agree on whether a CIDR range is allowed, even if the version is changed at about the same time.
func (b *imageBuilder) checkACL(r AddACL) *RejectedError {
	binding := r.Binding
	if r.Ungated && acl.IsCIDR(binding.Host) {
		binding.Host = acl.AnyHost // An ungated ACL may have any host, so validate only its other fields.
	}
	refusal := acl.Validate(binding, b.features[MetadataVersion])
	if refusal == nil {
		return nil
	}
	rejected := &RejectedError{Record: r, Detail: refusal.Message, Err: ErrInvalid}
	if refusal.Unsupported() {
		rejected.Err = ErrUnsupported
	}
	return rejected
}

// put applies a record without checking it. ACL changes are only queued, until flushACLs is called. A registered broker
// gets the current offset as its epoch, and is unfenced.
func (b *imageBuilder) put(r Record) {
	switch r := r.(type) {
	case SetScram:
		b.putScram(r.User, r.Mechanism, &r.ScramCredential)
	case RemoveScram:
		b.putScram(r.User, r.Mechanism, nil)
	case SetConfig:
		b.putConfig(r)
	case SetQuota:
		b.putQuota(r)
	case SetFeature:
		b.putFeature(r)
	case AddACL:
		b.pendingACLs = append(b.pendingACLs, aclChange{binding: r.Binding, add: true})
	case RemoveACL:
		b.pendingACLs = append(b.pendingACLs, aclChange{binding: r.Binding, add: false})
	case RegisterBroker:
		r.Epoch, r.Fenced = b.offset, false
		b.putBroker(r.Broker)
	case FenceBroker:
		broker := b.brokers[r.ID]
		broker.Fenced = true
		b.putBroker(broker)
	case UnregisterBroker:
		b.setOrRemoveBroker(r.ID, nil)
	case snapshotTaken:
		b.putSnapshot(r)
	case setCluster:
		b.putCluster(r)
	}
}

// putScram sets a user's credential for a mechanism, or removes it if credential is nil. A user without any credential
// is removed.
func (b *imageBuilder) putScram(user, mechanism string, credential *ScramCredential) {
	old, _ := b.scram.get(user)
	next := old
	next[scramIndex(mechanism)] = credential
	if b.keepUndo {
		b.undo = append(b.undo, func() { setOrRemove(b.scram, user, old, old != userScram{}) })
	}
	setOrRemove(b.scram, user, next, next != userScram{})
}

// putConfig sets or removes one config. It first copies the resource's map of configs if an image may share it. A
// resource without any config is removed.
func (b *imageBuilder) putConfig(r SetConfig) {
	configs, _ := b.configs.get(r.Resource)
	if !b.ownedConfigs[r.Resource] {
		configs = cloneOrMake(configs)
	}
	storeConfigs := func() {
		setOrRemove(b.configs, r.Resource, configs, len(configs) > 0)
		b.ownedConfigs[r.Resource] = len(configs) > 0
	}
	if b.keepUndo {
		restore := saveMapEntry(configs, r.Name)
		b.undo = append(b.undo, func() {
			restore()
			storeConfigs()
		})
	}
	if r.Value == nil {
		delete(configs, r.Name)
	} else {
		configs[r.Name] = *r.Value
	}
	storeConfigs()
}

// putQuota sets or removes one quota value. It first copies the entity's map of values if an image may share it. An
// entity without any value is removed.
func (b *imageBuilder) putQuota(r SetQuota) {
	key := r.Entity.Identity()
	b.changedQuotas[key] = r.Entity
	q, ok := b.quotas.get(key)
	if !ok {
		q.Entity = r.Entity
	}
	if !b.ownedQuotas[key] {
		q.Values = cloneOrMake(q.Values)
	}
	storeQuota := func() {
		setOrRemove(b.quotas, key, q, len(q.Values) > 0)
		b.ownedQuotas[key] = len(q.Values) > 0
	}
	if b.keepUndo {
		restore := saveMapEntry(q.Values, r.Name)
		b.undo = append(b.undo, func() {
			restore()
			storeQuota()
		})
	}
	if r.Value == nil {
		delete(q.Values, r.Name)
	} else {
		q.Values[r.Name] = *r.Value
	}
	storeQuota()
}

// putFeature sets the level of a feature, or removes the feature if the level is 0, and increments the feature epoch.
func (b *imageBuilder) putFeature(r SetFeature) {
	if b.keepUndo {
		oldEpoch := b.featureEpoch
		restoreLevel := saveMapEntry(b.features, r.Name)
		b.undo = append(b.undo, func() {
			b.featureEpoch = oldEpoch
			restoreLevel()
		})
	}
	b.featureEpoch++
	if r.Level == 0 {
		delete(b.features, r.Name)
	} else {
		b.features[r.Name] = r.Level
	}
}

// putCluster sets the cluster ID.
func (b *imageBuilder) putCluster(r setCluster) {
	if b.keepUndo {
		old := b.clusterID
		b.undo = append(b.undo, func() { b.clusterID = old })
	}
	b.clusterID = r.ID
}

// setOrRemove sets key k to v if keep is true, and otherwise removes k.
func setOrRemove[K comparable, V any](e *tableEdit[K, V], k K, v V, keep bool) {
	if keep {
		e.set(k, v)
	} else {
		e.remove(k)
	}
}

// saveMapEntry returns a function that restores m[k] to its current value, or deletes it if it is absent now.
func saveMapEntry[V any](m map[string]V, k string) func() {
	old, ok := m[k]
	return func() {
		if ok {
			m[k] = old
		} else {
			delete(m, k)
		}
	}
}

// cloneOrMake returns a copy of m that is never nil.
func cloneOrMake[V any](m map[string]V) map[string]V {
	if m == nil {
		return make(map[string]V)
	}
	return maps.Clone(m)
}

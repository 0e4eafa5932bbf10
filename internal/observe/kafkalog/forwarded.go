package kafkalog

import (
	"cmp"
	"slices"
)

// joinForwarded adds the requests that brokers forwarded to a controller to the applications that sent them. A
// forwarded request names no software, so it goes to an application with its client ID and principal. This is done
// after the last file, so that the order of the files does not matter.
func joinForwarded(all []Application) []Application {
	senders := map[identity][]*Application{}
	key := func(a *Application) identity { return identity{clientID: a.ClientID, principal: a.Principal} }
	for i := range all {
		if a := &all[i]; !a.Forwarded {
			senders[key(a)] = append(senders[key(a)], a)
		}
	}
	for i := range all {
		if a := &all[i]; a.Forwarded && senders[key(a)] != nil {
			likeliestSender(senders[key(a)], a).addUses(a)
		}
	}
	return slices.DeleteFunc(all, func(a Application) bool { return a.Forwarded && senders[key(&a)] != nil })
}

// likeliestSender returns the candidate that used the most APIs of the forwarded requests.
func likeliestSender(candidates []*Application, forwarded *Application) *Application {
	sharedAPIs := func(a *Application) (n int) {
		for api := range forwarded.Versions {
			if a.Versions[api] != nil {
				n++
			}
		}
		return n
	}
	return slices.MaxFunc(candidates, func(a, b *Application) int {
		return cmp.Or(sharedAPIs(a)-sharedAPIs(b),
			cmp.Compare(a.Software, b.Software), cmp.Compare(a.SoftwareVersion, b.SoftwareVersion))
	})
}

// addUses adds the names and versions of forwarded requests. It does not count them, because the broker logs them too.
func (a *Application) addUses(forwarded *Application) {
	for topic, use := range forwarded.Topics {
		a.Topics[topic] |= use
	}
	for api, versions := range forwarded.Versions {
		a.Versions[api] = union(a.Versions[api], versions)
	}
	a.Groups = union(a.Groups, forwarded.Groups)
	a.TransactionalIDs = union(a.TransactionalIDs, forwarded.TransactionalIDs)
}

func union[T cmp.Ordered](a, b []T) []T {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

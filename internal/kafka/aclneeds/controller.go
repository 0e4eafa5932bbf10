package aclneeds

import "slices"

// Checks reports whether some request of an API checks a permission.
func Checks(api string, p Permission) bool {
	return slices.ContainsFunc(table, func(r Request) bool { return r.API == api && slices.Contains(r.Permissions(), p) })
}

// OnlyController reports whether brokers forward every request of an API to the controller.
func OnlyController(api string) bool {
	has := func(onController bool) bool {
		return slices.ContainsFunc(table, func(r Request) bool { return r.API == api && r.Controller == onController })
	}
	return has(true) && !has(false)
}

// ControllerChecks reports whether a client can use a permission in a request of which no broker logs a check. A later check of a
// request, such as DESCRIBE_CONFIGS in CreateTopics, counts only if the client holds a permission for the first.
func ControllerChecks(p Permission, holds func(Permission) bool) bool {
	if p == (Permission{clusterAction, cluster}) { // for the requests of brokers, which the table lacks
		return true
	}
	for _, r := range forwarded {
		first := Request{Checks: r.Checks[:1]}.Permissions()
		isLater := slices.Contains(r.Permissions(), p)
		if slices.Contains(first, p) || isLater && slices.ContainsFunc(first, holds) {
			return true
		}
	}
	return false
}

// forwarded holds the rows of the table whose checks begin on the controller. It omits a controller row if a broker row
// of the same API contains its first check. An example is Metadata that creates a topic, where the broker checks
// DESCRIBE first.
//
//nolint:gochecknoglobals // a constant index of the table
var forwarded = slices.DeleteFunc(slices.Clone(table), func(r Request) bool {
	return !r.Controller || slices.ContainsFunc(table, func(other Request) bool {
		return other.API == r.API && !other.Controller && slices.Contains(other.Checks, r.Checks[0])
	})
})

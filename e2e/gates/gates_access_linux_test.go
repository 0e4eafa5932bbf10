package gates

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const gateAuthorizer = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// gatePermission is an operation that a principal performs on a resource.
type gatePermission struct{ principal, operation, resource string }

// acl returns the ACL that allows or denies the permission.
func (p gatePermission) acl(permission string) string {
	return fmt.Sprintf(`{principal: "User:%s", operation: %s, resource: %q, permission: %s}`,
		p.principal, p.operation, p.resource, permission)
}

// aclsFor returns an ACL for each host.
func (p gatePermission) aclsFor(permission string, hosts []string) []string {
	var acls []string
	for _, host := range hosts {
		acls = append(acls, fmt.Sprintf("%s, host: %q}", strings.TrimSuffix(p.acl(permission), "}"), host))
	}
	return acls
}

// cause returns a cause that names the permission.
func (p gatePermission) cause(kind string) harness.Cause {
	resourceType, name, _ := strings.Cut(p.resource, ":")
	return harness.Cause{Kind: kind, By: fmt.Sprintf("%s %s:%s", p.operation, strings.ToUpper(resourceType), name)}
}

// aclAction returns the action that adds and removes ACLs.
func aclAction(added, removed []string) string {
	list := func(key string, acls []string) string {
		if len(acls) == 0 {
			return ""
		}
		return fmt.Sprintf("%s: [%s]", key, joinEntries(acls...))
	}
	return mapIfSet("acls", list("add", added), list("remove", removed))
}

// drawRange draws which range of each family stands for the group in an ACL.
func (g *gate) drawRange() func(gateFamily) string {
	if g.oneIn(3) {
		return func(f gateFamily) string { return f.everyone }
	}
	return func(f gateFamily) string { return f.dc }
}

// addAuthorizer adds an authorizer, and ACLs that give the group these permissions in all its families. It returns the
// hosts of those ACLs.
func (g *gate) addAuthorizer(allowed []gatePermission) (hosts []string) {
	g.file.config = append(g.file.config, gateAuthorizer)
	g.file.topics = []string{"other: {}"}
	g.file.users = []string{"admin: {}", "alice: {}", "bob: {}", "carol: {}"}
	g.file.acls = []string{gatePermission{"bob", "WRITE", "Topic:t"}.acl("ALLOW")} // for the feeder
	hosts = []string{"*"}
	if !g.oneIn(3) {
		hosts = g.families.each(g.drawRange())
	}
	for _, permission := range allowed {
		g.file.acls = append(g.file.acls, permission.aclsFor("ALLOW", hosts)...)
	}
	return hosts
}

// neededPermissions returns the permissions that the group has an ALLOW for, and cannot work without.
func (g *gate) neededPermissions() []gatePermission {
	principal := "alice"
	if g.group.listener == "PLAINTEXT" {
		principal = "ANONYMOUS"
	}
	if g.group.client.produces() {
		return []gatePermission{{principal, "WRITE", "Topic:t"}}
	}
	needed := []gatePermission{{principal, "READ", "Topic:t"}}
	if g.group.client.isApp() {
		needed = append(needed, gatePermission{principal, "READ", "Group:orders"})
	}
	return needed
}

// drawACL denies a permission that the group needs, or removes its ALLOW. The twin does that to another principal or
// resource.
func (g *gate) drawACL() {
	g.drawGroup(slices.Concat(gateProducers, gateConsumers))
	needed := g.neededPermissions()
	hosts := g.addAuthorizer(needed)

	target := harness.Pick(g.rand, needed...)
	deniesDescribe := g.group.client.isApp() && g.oneIn(4)
	if deniesDescribe {
		target = gatePermission{target.principal, "DESCRIBE", "Topic:t"}
	}
	onGroup := target.resource == "Group:orders"
	if onGroup {
		g.group.every = harness.Pick(g.rand, 500*time.Millisecond, 2*time.Second) // few commits among many fetches
	}
	unneeded := target
	switch {
	case g.oneIn(2):
		unneeded.principal = "carol"
	case onGroup:
		unneeded.resource = "Group:other"
	default:
		unneeded.resource = "Topic:other"
	}
	g.file.acls = append(g.file.acls, unneeded.aclsFor("ALLOW", hosts)...)
	if !g.harmful {
		target = unneeded
	}
	denies := target.aclsFor("DENY", hosts)
	action, repair := aclAction(denies, nil), aclAction(nil, denies)
	if !deniesDescribe && g.oneIn(2) {
		allows := target.aclsFor("ALLOW", hosts)
		action, repair = aclAction(nil, allows), aclAction(allows, nil)
	}
	g.cause = target.cause("acl")

	g.drawConnectionForm(!deniesDescribe) // a library keeps its metadata while the broker restarts
	deniesRecords := !deniesDescribe && !onGroup
	if !g.form.triesChange() && deniesRecords && g.oneIn(2) {
		g.form = formRepaired
		g.addRepairedChange(action, repair)
		return
	}
	g.addChange(g.aclBounds(onGroup), action)
}

// aclBounds returns the bounds that a denied group breaks. A client without app stays connected, and a consumer that
// may not commit can still fetch.
func (g *gate) aclBounds(onGroup bool) []gateBound {
	bounds := []gateBound{g.noneOrFew("denied")}
	if g.form != formRestart { // which can fail a commit by itself
		bounds = append(bounds, g.noneOrFew("errors"))
	}
	if g.group.client.isApp() {
		bounds = append(bounds, harness.Pick(g.rand, g.healthBounds()...))
	}
	if !onGroup {
		bounds = append(bounds, gateBound{until: g.atLeast("records", g.group.count)})
	}
	return bounds
}

// drawCredential makes the group's password, its certificate or the broker's certificate unacceptable. The twin
// replaces the same credential with a good one.
func (g *gate) drawCredential() {
	g.drawGroup(gateClients)
	restartTriesIt := !g.group.client.isApp() // an application keeps its own credentials until it is connected again
	issuer := g.either("new", "lab")
	var actions []string
	g.cause = harness.Cause{Kind: "certificate", By: "ca:new"}
	switch harness.Pick(g.rand, "password", "client certificate", "broker certificate") {
	case "password":
		g.cause = harness.Cause{Kind: "login", By: "password"}
		g.group.listener = harness.Pick(g.rand, "SASL_PLAINTEXT", "SASL_SSL")
		g.group.otherKeys = []string{"mechanism: " + harness.Pick(g.rand, "SCRAM-SHA-256", "SCRAM-SHA-512")}
		actions = []string{"password: {alice: rotated}"}
		forgetsGroup := g.oneIn(2)
		if !g.harmful || !forgetsGroup {
			actions = append(actions, fmt.Sprintf("use-password: {orders: %s}", g.either("mistyped", "rotated")))
		}
	case "client certificate":
		g.group.listener = "SSL"
		g.file.config = append(g.file.config, "listener.name.ssl.ssl.client.auth: required")
		actions = []string{fmt.Sprintf("certificate: {user: alice, ca: %s}", issuer)}
	default:
		g.group.listener = harness.Pick(g.rand, "SSL", "SASL_SSL")
		actions = []string{fmt.Sprintf("certificate: {node: broker1, ca: %s}", issuer)}
		restartTriesIt = true
	}
	g.drawConnectionForm(restartTriesIt)

	bounds := g.healthBounds()
	if !g.real {
		bounds = append(bounds, g.noneOrFew("failed"), g.noneOrFew("failed"))
	}
	if g.group.client.isApp() && g.form != formRestart {
		bounds = append(bounds, g.noneOrFew("errors"))
	}
	if g.group.client.hasRecords() {
		bounds = append(bounds, gateBound{until: g.atLeast("records", g.group.count)})
	}
	g.addChange(bounds, actions...)
}

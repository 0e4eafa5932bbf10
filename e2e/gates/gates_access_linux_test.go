package gates

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// gatePermission is an operation that a principal performs on a resource.
type gatePermission struct{ principal, operation, resource string }

// acl returns the ACL that allows or denies the permission.
func (p gatePermission) acl(permission string) string {
	return fmt.Sprintf(`{principal: "User:%s", operation: %s, resource: %q, permission: %s}`,
		p.principal, p.operation, p.resource, permission)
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
	g.file.config = []string{"authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
	g.file.topics = []string{"other: {}"}
	g.file.users = []string{"admin: {}", "alice: {}", "bob: {}", "carol: {}"}
	g.file.acls = []string{gatePermission{"bob", "WRITE", "Topic:t"}.acl("ALLOW")} // for the feeder
	needed := g.neededPermissions()
	for _, permission := range needed {
		g.file.acls = append(g.file.acls, permission.acl("ALLOW"))
	}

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
	g.file.acls = append(g.file.acls, unneeded.acl("ALLOW"))
	if !g.harmful {
		target = unneeded
	}
	action := fmt.Sprintf("acls: {add: [%s]}", target.acl("DENY"))
	repair := fmt.Sprintf("acls: {remove: [%s]}", target.acl("DENY"))
	if !deniesDescribe && g.oneIn(2) {
		action = fmt.Sprintf("acls: {remove: [%s]}", target.acl("ALLOW"))
		repair = fmt.Sprintf("acls: {add: [%s]}", target.acl("ALLOW"))
	}
	resourceType, name, _ := strings.Cut(target.resource, ":")
	g.cause = harness.Cause{Kind: "acl", By: fmt.Sprintf("%s %s:%s", target.operation, strings.ToUpper(resourceType), name)}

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

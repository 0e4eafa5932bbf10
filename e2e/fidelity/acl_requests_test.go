package fidelity

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// responseViewAs sends req as the given user and returns the response as converted by [brokerProcess.view]. If there is
// no response, it returns a text that describes the failure, such as "EOF".
func (p *brokerProcess) responseViewAs(t *testing.T, user string, req kmsg.Request) any {
	t.Helper()
	resp, err := p.requestAs(t, user, req)
	if err != nil {
		return err.Error()
	}
	return p.view(resp)
}

// unusualACLs returns ACLs that have unusual or invalid fields, and a name for each that describes it.
func unusualACLs(t *testing.T) (names []string, acls []aclCreation) {
	t.Helper()
	add := func(name string, change func(*aclCreation)) {
		r := parseACL(t, "allow READ Topic odd", "User:odd")
		change(&r)
		names, acls = append(names, name), append(acls, r)
	}
	for code := kmsg.ACLResourceType(1); code <= 8; code++ {
		add(fmt.Sprintf("resource type %d", code), func(r *aclCreation) { r.ResourceType = code })
		add(fmt.Sprintf("resource type %d kafka-cluster", code), func(r *aclCreation) { r.ResourceType, r.ResourceName = code, "kafka-cluster" })
		add(fmt.Sprintf("resource type %d all", code), func(r *aclCreation) { r.ResourceType, r.ResourceName = code, "*" })
		add(fmt.Sprintf("resource type %d prefixed", code), func(r *aclCreation) {
			r.ResourceType, r.ResourcePatternType = code, kmsg.ACLResourcePatternTypePrefixed
		})
	}
	for _, code := range []kmsg.ACLResourceType{99, 127, -1, -128} {
		add(fmt.Sprintf("resource type %d", code), func(r *aclCreation) { r.ResourceType = code })
	}
	for _, code := range []kmsg.ACLResourcePatternType{1, 2, 3, 4, 5, 99, -1} {
		add(fmt.Sprintf("pattern type %d", code), func(r *aclCreation) { r.ResourcePatternType = code })
		add(fmt.Sprintf("pattern type %d of the cluster", code), func(r *aclCreation) {
			r.ResourceType, r.ResourceName, r.ResourcePatternType = kmsg.ACLResourceTypeCluster, "kafka-cluster", code
		})
	}
	for code := kmsg.ACLOperation(1); code <= 17; code++ {
		add(fmt.Sprintf("operation %d", code), func(r *aclCreation) { r.Operation = code })
	}
	for _, code := range []kmsg.ACLOperation{99, -1} {
		add(fmt.Sprintf("operation %d", code), func(r *aclCreation) { r.Operation = code })
	}
	for _, code := range []kmsg.ACLPermissionType{1, 2, 3, 4, 99, -1} {
		add(fmt.Sprintf("permission %d", code), func(r *aclCreation) { r.PermissionType = code })
	}
	for name, value := range map[string]string{
		"empty": "", "blank": " ", "slash": "a/b", "invalid as a topic": "in valid", "dots": "..", "long": strings.Repeat("n", 300),
		"very long": strings.Repeat("n", 30_000), "unicode": "é", "control": "a\x00b", "newline": "a\nb", "star inside": "a*", "cluster's name": "kafka-cluster",
	} {
		add("name "+name, func(r *aclCreation) { r.ResourceName = value })
		add("group "+name, func(r *aclCreation) { r.ResourceType, r.ResourceName = kmsg.ACLResourceTypeGroup, value })
		add("cluster "+name, func(r *aclCreation) { r.ResourceType, r.ResourceName = kmsg.ACLResourceTypeCluster, value })
		add("user "+name, func(r *aclCreation) { r.ResourceType, r.ResourceName = kmsg.ACLResourceTypeUser, value })
		add("prefix "+name, func(r *aclCreation) {
			r.ResourceName, r.ResourcePatternType = value, kmsg.ACLResourcePatternTypePrefixed
		})
	}
	for name, value := range map[string]string{
		"empty": "", "no colon": "alice", "colon alone": ":", "no name": "User:", "no type": ":alice", "other type": "Foo:alice", "lower case": "user:alice",
		"two colons": "User:a:b", "everybody": "User:*", "everybody of a group": "Group:*", "star": "*", "blank": " ", "blanks": " User : alice ", "long": "User:" + strings.Repeat("p", 30_000),
		"unicode": "User:é", "control": "User:a\x00b", "dn": "User:CN=a,OU=b", "newline": "User:a\nb", "comma": "User:a,b", "no colon, control": "a\tb", "percent": "a%sb",
	} {
		add("principal "+name, func(r *aclCreation) { r.Principal = value })
	}
	for name, value := range map[string]string{
		"empty": "", "blank": " ", "range": "10.0.0.0/8", "bad range": "10.0.0.0/33", "slash": "/", "name": "example.com", "long": strings.Repeat("h", 30_000),
		"long range": strings.Repeat("h", 30_000) + "/8", "longest range": strings.Repeat("h", 32_767-2) + "/8", "long range, short text": strings.Repeat("h", 16_000) + "/8",
	} {
		add("host "+name, func(r *aclCreation) { r.Host = value })
	}
	// ACLs with several invalid fields show which error the broker reports first.
	addCombined := func(name string, changes ...func(*aclCreation)) {
		add(name, func(r *aclCreation) {
			for _, change := range changes {
				change(r)
			}
		})
	}
	badType := func(r *aclCreation) { r.ResourceType = 99 }
	badPattern := func(r *aclCreation) { r.ResourcePatternType = 99 }
	badOperation := func(r *aclCreation) { r.Operation = 99 }
	badPermission := func(r *aclCreation) { r.PermissionType = 99 }
	noName := func(r *aclCreation) { r.ResourceName = "" }
	badPrincipal := func(r *aclCreation) { r.Principal = "alice" }
	noHost := func(r *aclCreation) { r.Host = "" }
	badHost := func(r *aclCreation) { r.Host = "10.0.0.0/99" }
	cluster := func(r *aclCreation) { r.ResourceType = kmsg.ACLResourceTypeCluster }
	addCombined("all wrong", badType, badPattern, badOperation, badPermission, noName, badPrincipal, noHost)
	addCombined("all wrong but the type", badPattern, badOperation, badPermission, badPrincipal, noHost)
	addCombined("operation, permission, principal, host", badOperation, badPermission, badPrincipal, badHost)
	addCombined("permission, principal, host", badPermission, badPrincipal, badHost)
	addCombined("principal and host", badPrincipal, badHost)
	addCombined("no name and principal", noName, badPrincipal)
	addCombined("cluster of another name and all else wrong", cluster, badPattern, badOperation, badPermission, badPrincipal, noHost)
	addCombined("cluster without a name", cluster, noName)
	addCombined("type and no name", badType, noName)
	return names, acls
}

// throwsInKafka reports whether Kafka's ACL classes throw an exception for r, which fails the whole request.
func throwsInKafka(r *aclCreation) bool {
	return r.ResourceType == kmsg.ACLResourceTypeAny ||
		r.ResourcePatternType == kmsg.ACLResourcePatternTypeAny ||
		r.ResourcePatternType == kmsg.ACLResourcePatternTypeMatch ||
		r.Operation == kmsg.ACLOperationAny ||
		r.PermissionType == kmsg.ACLPermissionTypeAny
}

func TestCreateACLsIsValidatedLikeKafka(t *testing.T) {
	b := aclPair(t)
	names, acls := unusualACLs(t)
	for version := int16(1); version <= 3; version++ {
		b.compare(t, fmt.Sprintf("acl/create/v%d/alone", version), func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for i := range acls {
				if version == 3 || i%4 == int(version) {
					req := kmsg.NewPtrCreateACLsRequest()
					req.Version, req.Creations = version, []aclCreation{acls[i]}
					observed[names[i]] = p.responseViewAs(t, "root", req)
				}
			}
			return observed
		})
		b.compare(t, fmt.Sprintf("acl/create/v%d/together", version), func(t *testing.T, p *brokerProcess) any {
			req := kmsg.NewPtrCreateACLsRequest()
			req.Version = version
			for i := range acls {
				if !throwsInKafka(&acls[i]) && len(acls[i].Host) < 16_000 {
					req.Creations = append(req.Creations, acls[i], acls[i])
				}
			}
			return p.responseViewAs(t, "root", req)
		})
		b.compare(t, fmt.Sprintf("acl/create/v%d/one-throws", version), func(t *testing.T, p *brokerProcess) any {
			req := kmsg.NewPtrCreateACLsRequest()
			throws := parseACL(t, "allow READ Topic thrown", "User:thrown")
			throws.Operation = 1
			req.Version, req.Creations = version, []aclCreation{parseACL(t, "allow READ Topic thrown", "User:thrown"), throws, parseACL(t, "allow READ Topic thrown", "thrown")}
			return p.responseViewAs(t, "root", req)
		})
		b.compare(t, fmt.Sprintf("acl/create/v%d/unknown", version), func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for name, change := range map[string]func(*aclCreation){
				"type": func(r *aclCreation) { r.ResourceType = 0 }, "pattern": func(r *aclCreation) { r.ResourcePatternType = 0 },
				"operation": func(r *aclCreation) { r.Operation = 0 }, "permission": func(r *aclCreation) { r.PermissionType = 0 },
			} {
				bad := parseACL(t, "allow READ Topic zero", "User:zero")
				change(&bad)
				req := kmsg.NewPtrCreateACLsRequest()
				req.Version, req.Creations = version, []aclCreation{parseACL(t, "allow READ Topic zero", "User:zero"), bad}
				observed[name] = p.responseViewAs(t, "root", req)
			}
			return observed
		})
		b.compare(t, fmt.Sprintf("acl/create/v%d/too-long", version), func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			long := strings.Repeat("l", 32_768)
			for name, change := range map[string]func(*aclCreation){
				"name": func(r *aclCreation) { r.ResourceName = long }, "principal": func(r *aclCreation) { r.Principal = "User:" + long }, "host": func(r *aclCreation) { r.Host = long },
			} {
				bad := parseACL(t, "allow READ Topic long", "User:long")
				change(&bad)
				req := kmsg.NewPtrCreateACLsRequest()
				req.Version, req.Creations = version, []aclCreation{parseACL(t, "allow READ Topic long", "User:long"), bad}
				observed[name] = p.responseViewAs(t, "root", req)
			}
			return observed
		})
		b.compare(t, fmt.Sprintf("acl/create/v%d/none", version), func(t *testing.T, p *brokerProcess) any {
			req := kmsg.NewPtrCreateACLsRequest()
			req.Version = version
			return p.responseViewAs(t, "root", req)
		})
	}
	b.compare(t, "acl/create/listed", func(t *testing.T, p *brokerProcess) any {
		p.awaitACLChanges(t)
		listed := map[string]any{}
		for _, user := range []string{"odd", "long", "zero", "thrown"} {
			listed[user] = p.describeACLs(t, func(req *kmsg.DescribeACLsRequest) { req.Principal = new("User:" + user) })
		}
		return listed
	})
	b.compare(t, "acl/create/too-many", func(t *testing.T, p *brokerProcess) any {
		many := make([]aclCreation, 10_001)
		for i := range many {
			many[i] = parseACL(t, fmt.Sprintf("allow READ Topic many-%d", i), "User:many")
		}
		observed := map[string]int{}
		for _, result := range p.createACLs(t, 3, many...) {
			observed[fmt.Sprint(result.ErrorCode, " ", stringOrNull(result.ErrorMessage))]++
		}
		return observed
	})
	b.prepare(t, func(p *brokerProcess) { p.clearACLs(t) })
}

// aclsToFilter returns the ACLs that the filter cases search.
func aclsToFilter(t *testing.T) []aclCreation {
	t.Helper()
	var acls []aclCreation
	for _, text := range []string{
		"allow READ Topic one User:a 10.0.0.0/8", "allow READ Topic one User:a *", "deny READ Topic one User:a *", "allow WRITE Topic one User:b 10.0.0.1",
		"allow ALL Topic one User:* *", "allow READ Topic one~ User:a *", "allow READ Topic o~ User:a 10.0.0.0/8", "deny ALL Topic o~ User:* *",
		"allow READ Topic * User:a *", "allow READ Topic *~ User:a *", "allow READ Topic two User:a 2001:db8::/32", "allow READ Topic two User:b 2001:db8:0::/32",
		"allow READ Group one User:a *", "allow READ Group o~ User:b *", "allow READ Group * User:c *", "allow ALL Group *a User:c *",
		"allow ALTER Cluster kafka-cluster User:a *", "deny ALTER Cluster kafka-cluster User:b 10.0.0.0/8", "allow CREATE Cluster kafka-cluster~ User:a *",
		"allow WRITE Txn one User:a *", "allow WRITE Txn o~ User:a *", "allow DESCRIBE Token one User:a *", "allow CREATE_TOKENS User User:a User:b *",
		"allow DESCRIBE_TOKENS User User:~ User:a *", "allow TWO_PHASE_COMMIT Txn * Group:g *", "allow IDEMPOTENT_WRITE Cluster kafka-cluster User:a 0.0.0.0/0",
	} {
		acls = append(acls, parseACL(t, text, ""))
	}
	return acls
}

// generateFilter returns a random filter that is likely to match some of the given ACLs.
func generateFilter(r *rand.Rand, acls []aclCreation) kmsg.DeleteACLsRequestFilter {
	f := matchAllFilter()
	sample := acls[r.IntN(len(acls))]
	if r.IntN(2) == 0 {
		f.ResourceType = sample.ResourceType
	}
	switch r.IntN(4) {
	case 0, 1:
		f.ResourceName = new(sample.ResourceName)
	case 2:
		f.ResourceName = new([]string{"one", "ones", "o", "*", "*a", "", "kafka-cluster", "kafka", "User:a", "nosuch"}[r.IntN(10)])
	}
	f.ResourcePatternType = kmsg.ACLResourcePatternType(1 + r.IntN(4)) // ANY, MATCH, LITERAL or PREFIXED
	if r.IntN(3) == 0 {
		f.Principal = new([]string{sample.Principal, "User:*", "", "*", "User:nosuch", "nosuch", "user:a"}[r.IntN(7)])
	}
	if r.IntN(3) == 0 {
		f.Host = new([]string{sample.Host, "*", "", "10.0.0.1", "10.0.0.0/8", "10.1.0.0/8", "bad/path"}[r.IntN(7)])
	}
	if r.IntN(3) == 0 {
		// The codes stand for ALL, READ, DESCRIBE and TWO_PHASE_COMMIT.
		f.Operation = []kmsg.ACLOperation{sample.Operation, 2, 3, 8, 15}[r.IntN(5)]
	}
	if r.IntN(3) == 0 {
		f.PermissionType = kmsg.ACLPermissionType(1 + r.IntN(3)) // ANY, DENY or ALLOW
	}
	return f
}

func TestACLFiltersMatchLikeKafka(t *testing.T) {
	b := aclPair(t)
	acls := aclsToFilter(t)
	for _, p := range b.brokers() {
		p.mustCreateACLs(t, acls...)
	}
	r := rand.New(rand.NewPCG(140, 290))
	filters := make([]kmsg.DeleteACLsRequestFilter, 600)
	for i := range filters {
		filters[i] = generateFilter(r, acls)
	}
	describe := func(version int16, f *kmsg.DeleteACLsRequestFilter) *kmsg.DescribeACLsRequest {
		req := kmsg.NewPtrDescribeACLsRequest()
		req.Version, req.ResourceType, req.ResourceName, req.ResourcePatternType = version, f.ResourceType, f.ResourceName, f.ResourcePatternType
		req.Principal, req.Host, req.Operation, req.PermissionType = f.Principal, f.Host, f.Operation, f.PermissionType
		return req
	}
	b.compare(t, "acl/describe/found", func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for i := range filters {
			observed[fmt.Sprintf("%d: %s", i, toJSON(filters[i]))] = sortListsNamed(p.responseViewAs(t, "root", describe(int16(1+i%3), &filters[i])), "Resources", "ACLs")
		}
		return observed
	})
	// filtersWithCode returns four filters, each with the code in a different enum field. The cases use it for
	// undefined codes.
	filtersWithCode := func(code int8) []kmsg.DeleteACLsRequestFilter {
		all := make([]kmsg.DeleteACLsRequestFilter, 4)
		for i := range all {
			all[i] = matchAllFilter()
		}
		all[0].ResourceType, all[1].ResourcePatternType = kmsg.ACLResourceType(code), kmsg.ACLResourcePatternType(code)
		all[2].Operation, all[3].PermissionType = kmsg.ACLOperation(code), kmsg.ACLPermissionType(code)
		return all
	}
	for _, version := range []int16{1, 2, 3} {
		b.compare(t, fmt.Sprintf("acl/describe/v%d/odd", version), func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for _, code := range []int8{0, 5, 8, 16, 99, -1, -128} {
				for i, f := range filtersWithCode(code) {
					observed[fmt.Sprintf("field %d is %d", i, code)] = sortListsNamed(p.responseViewAs(t, "root", describe(version, &f)), "Resources", "ACLs")
				}
			}
			return observed
		})
		b.compare(t, fmt.Sprintf("acl/delete/v%d/odd", version), func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for _, code := range []int8{0, 99, -1} {
				for i, f := range filtersWithCode(code) {
					// with this principal the filter matches no ACL, however the broker interprets the code
					f.Principal = new("User:nobody")
					nothing := matchAllFilter()
					nothing.ResourceName = new("nosuch")
					req := kmsg.NewPtrDeleteACLsRequest()
					req.Version, req.Filters = version, []kmsg.DeleteACLsRequestFilter{f, nothing}
					observed[fmt.Sprintf("field %d is %d", i, code)] = p.responseViewAs(t, "root", req)
				}
			}
			none := kmsg.NewPtrDeleteACLsRequest()
			none.Version = version
			observed["none"] = p.responseViewAs(t, "root", none)
			return observed
		})
	}
	b.compare(t, "acl/delete/found", func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for round := range 80 {
			req := kmsg.NewPtrDeleteACLsRequest()
			req.Version = int16(1 + round%3)
			for i := range 1 + round%4 {
				req.Filters = append(req.Filters, filters[(round*7+i*13)%len(filters)])
			}
			observed[fmt.Sprintf("%d: %s", round, toJSON(req.Filters))] = sortListsNamed(p.responseViewAs(t, "root", req), "MatchingACLs")
			p.createACLs(t, 3, acls...)
		}
		p.awaitACLChanges(t)
		observed["left"] = p.describeACLs(t, func(*kmsg.DescribeACLsRequest) {})
		return observed
	})
	b.prepare(t, func(p *brokerProcess) { p.clearACLs(t) })
}

// This test compares which principals may create, delete and describe ACLs, and the errors that the others get.
func TestACLRequestsAreAuthorizedLikeKafka(t *testing.T) {
	b := aclPair(t)
	permissions := map[string][]string{
		"u0": {}, "u1": {"allow DESCRIBE Cluster kafka-cluster"}, "u2": {"allow ALTER Cluster kafka-cluster"},
		"u3": {"allow ALL Cluster kafka-cluster", "deny ALTER Cluster kafka-cluster"}, "u4": {"allow ALL Cluster kafka-cluster", "deny DESCRIBE Cluster kafka-cluster"},
		"u5": {"allow ALTER Cluster kafka-cluster User:u5 127.0.0.0/8"}, "u6": {"allow ALTER Cluster kafka-cluster User:u6 10.0.0.0/8"},
		"u9": {"allow ALL Cluster kafka-cluster", "deny ALL Cluster kafka-cluster User:u9 127.0.0.1"},
	}
	for _, p := range b.brokers() {
		var acls []aclCreation
		for _, user := range sortedKeys(permissions) {
			for _, text := range permissions[user] {
				acls = append(acls, parseACL(t, text, "User:"+user))
			}
		}
		p.mustCreateACLs(t, acls...)
	}
	for version := int16(1); version <= 3; version++ {
		b.compare(t, fmt.Sprintf("acl/rights/v%d", version), func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for _, user := range sortedKeys(permissions) {
				create := kmsg.NewPtrCreateACLsRequest()
				create.Version, create.Creations = version, []aclCreation{parseACL(t, "allow READ Topic by-"+user, "User:x"), parseACL(t, "allow READ Topic by", "x")}
				observed[user+" creates"] = p.responseViewAs(t, user, create)
				nothing := kmsg.NewPtrCreateACLsRequest()
				nothing.Version = version
				observed[user+" creates nothing"] = p.responseViewAs(t, user, nothing)
				remove := kmsg.NewPtrDeleteACLsRequest()
				filter := matchAllFilter()
				filter.Principal = new("User:x")
				unknown := filter
				unknown.Operation = 99
				remove.Version, remove.Filters = version, []kmsg.DeleteACLsRequestFilter{filter, unknown}
				observed[user+" deletes"] = p.responseViewAs(t, user, remove)
				describe := describeAllACLsRequest()
				describe.Version = version
				describe.ResourceType = kmsg.ACLResourceTypeCluster
				p.awaitACLChanges(t)
				observed[user+" describes"] = sortListsNamed(p.responseViewAs(t, user, describe), "Resources", "ACLs")
			}
			return observed
		})
	}
	b.prepare(t, func(p *brokerProcess) { p.clearACLs(t) })
}

package mistakes

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// checkSuperUsers finds the file's super users that no client can be. It also finds an authorizer that denies the
// cluster's own nodes, with the lab's ACLs in place of the cluster's.
func (c *checker) checkSuperUsers() {
	const key = "super.users"
	config, err := serverconfig.FromFile("", &serverconfig.File{Settings: c.settings}, nil)
	if err != nil || config.Authorizer == "" { // the error is a placeholder, or a value that other checks report
		return
	}
	setup := &aclsource.Setup{Config: config, AllowEveryone: config.AllowEveryone, Version: kafkaversion.Default()}
	setup.SuperUsers, _ = acl.ParseSuperUsers(config.SuperUsers) // a lab with either of these errors does not start
	setup.Entries, _, _ = aclsource.LabEntries(c.lab)
	for i := range setup.Entries {
		setup.ACLs = append(setup.ACLs, setup.Entries[i].Binding)
	}
	var texts []string
	if c.isFromFile(key) { // an override may stand in for a principal that the file does not show
		for _, unmatched := range aclexplain.UnmatchedSuperUsers(setup) {
			texts = append(texts, unmatched.Text+"; write "+unmatched.Instead)
			delete(setup.SuperUsers, unmatched.Principal)
		}
	}
	superUsers := slices.Sorted(maps.Keys(setup.SuperUsers))
	lockouts := aclexplain.Lockouts(setup)
	for _, lockout := range lockouts {
		texts = append(texts, lockout.Text)
		superUsers = append(superUsers, cmp.Or(lockout.Principal, "User:broker"))
	}
	if len(texts) == 0 {
		return
	}
	text := strings.Join(texts, "; ")
	if len(lockouts) > 0 {
		text += " (if your cluster has ACLs for that principal, copy them to acls: " +
			"a super user bypasses the ACLs of clients with the same principal too)"
	}
	c.add(Mistake{
		Key: key, Place: cmp.Or(c.settings[key].Where, c.place(authorizerKey)), Text: text,
		Override: map[string]string{key: strings.Join(slices.Compact(superUsers), ";")},
	})
}

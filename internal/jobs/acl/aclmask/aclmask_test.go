package aclmask_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclmask"
)

// entry returns an ACL of a file. It allows ann to read the topic orders from 10.0.0.1, except as the words say.
func entry(t *testing.T, file, words string) aclmask.Entry {
	t.Helper()
	e := aclmask.Entry{Source: aclmask.Source{File: file}}
	e.Binding = acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Name: "orders", Kind: acl.Literal},
		Principal: "User:ann", Host: "10.0.0.1", Operation: acl.Read, Permission: acl.Allow,
	}
	operations := map[string]acl.Operation{
		"write": acl.Write, "describe": acl.Describe, "create": acl.Create, "delete": acl.Delete, "all": acl.All,
	}
	for word := range strings.FieldsSeq(words) {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "deny":
			e.Permission = acl.Deny
		case "user":
			e.Principal = "User:" + value
		case "host":
			e.Host = value
		case "topic":
			e.Name = value
		case "prefix":
			e.Pattern = acl.Pattern{Type: acl.Topic, Name: value, Kind: acl.Prefixed}
		case "group":
			e.Type = acl.Group
		case "cluster":
			e.Pattern = acl.Pattern{Type: acl.Cluster, Name: "kafka-cluster", Kind: acl.Literal}
		default:
			if e.Operation = operations[key]; e.Operation == 0 {
				t.Fatalf("unknown word %q", word)
			}
		}
	}
	return e
}

func TestChangeIsHiddenByAnACLOfAnotherFileThatMayDecideItsRequests(t *testing.T) {
	for _, c := range []struct {
		changed, other        string
		allowEveryone, hidden bool
	}{
		{hidden: true},
		{other: "user=bob"},
		{other: "user=*", hidden: true},
		{changed: "user=*", hidden: true},

		{other: "topic=payments"},
		{other: "topic=*", hidden: true},
		{other: "prefix=ord", hidden: true},
		{other: "prefix=orders-"},
		{changed: "prefix=ord", hidden: true},
		{changed: "prefix=o", other: "prefix=ord", hidden: true},
		{other: "group"},

		{other: "host=10.0.0.2"},
		{other: "host=*", hidden: true},
		{other: "host=10.0.0.0/8", hidden: true},
		{changed: "host=10.0.0.0/8", hidden: true},

		{other: "create"},
		{other: "all", hidden: true},
		{other: "describe", hidden: true},
		{other: "write", hidden: true}, // both imply DESCRIBE

		{other: "deny", hidden: true},
		{changed: "deny", other: "deny", hidden: true},
		{changed: "deny"}, // a DENY wins, so the decisions show it

		{changed: "create", other: "cluster create", hidden: true},
		{changed: "delete", other: "cluster all", hidden: true},
		{changed: "create", other: "cluster create user=bob"},
		{changed: "create", other: "cluster describe"},
		{other: "cluster all"},

		{other: "user=bob create", allowEveryone: true, hidden: true}, // any ACL closes its resource
		{other: "topic=payments", allowEveryone: true},
	} {
		changed, other := entry(t, "prod", c.changed), entry(t, "dev", c.other)
		without, with := []aclmask.Entry{other}, []aclmask.Entry{other, changed}
		settings := aclmask.Settings{AllowEveryone: c.allowEveryone}
		for isNew, found := range map[bool][]*aclmask.Change{
			true: aclmask.Find(without, with, settings), false: aclmask.Find(with, without, settings),
		} {
			isHidden := func(f *aclmask.Change) bool {
				return f.Entry == changed && f.IsNew == isNew && f.Cause == aclmask.OtherACL && f.Other == other
			}
			if (len(found) == 1) != c.hidden || slices.ContainsFunc(found, isHidden) != c.hidden {
				t.Errorf("%+v, new: %t: Find = %+v, want hidden: %t", c, isNew, found, c.hidden)
			}
		}
	}
}

func TestEachSourceReportsOneHiddenChangeAndPrefersALoss(t *testing.T) {
	type entries = []aclmask.Entry
	read, write, deny := entry(t, "prod", ""), entry(t, "prod", "write"), entry(t, "prod", "deny")
	dev := entry(t, "dev", "")
	otherServer := read
	otherServer.Target = "b:9092"
	superUser := aclmask.Settings{SuperUsers: map[string]struct{}{"User:ann": {}}}
	for name, c := range map[string]struct {
		before, after entries
		settings      aclmask.Settings
		want          []aclmask.Change
	}{
		"another order": {before: entries{dev, read, write}, after: entries{write, read, dev}},
		"one source":    {before: entries{read}, after: entries{read, write}},
		"two gains": {
			before: entries{dev}, after: entries{dev, read, write},
			want: []aclmask.Change{{Entry: read, IsNew: true, OnlyGains: true, Other: dev}},
		},
		"a gain and a loss": {
			before: entries{dev, write}, after: entries{dev, read}, want: []aclmask.Change{{Entry: write, Other: dev}},
		},
		"a grant that moves": {
			before: entries{dev}, after: entries{read},
			want: []aclmask.Change{{Entry: read, IsNew: true, OnlyGains: true, Other: dev}, {Entry: dev, Other: read}},
		},
		"another server in the same file": {
			before: entries{read}, after: entries{read, otherServer},
			want: []aclmask.Change{{Entry: otherServer, IsNew: true, OnlyGains: true, Other: read}},
		},
		"a grant that closes a resource": {
			before: entries{dev}, after: entries{dev, read}, settings: aclmask.Settings{AllowEveryone: true},
			want: []aclmask.Change{{Entry: read, IsNew: true, Other: dev}},
		},
		"a new DENY for a super user": {
			after: entries{deny}, settings: superUser,
			want: []aclmask.Change{{Entry: deny, IsNew: true, Cause: aclmask.SuperUser}},
		},
		"a removed DENY for a super user": {
			before: entries{deny}, settings: superUser,
			want: []aclmask.Change{{Entry: deny, OnlyGains: true, Cause: aclmask.SuperUser}},
		},
		"a grant beside a super user": {after: entries{entry(t, "prod", "user=bob")}, settings: superUser},
	} {
		var got []aclmask.Change
		for _, change := range aclmask.Find(c.before, c.after, c.settings) {
			got = append(got, *change)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: Find = %#v, want %#v", name, got, c.want)
		}
	}
}

package aclsource_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

func TestReviewHasNoResultIfTheNewSettingsAreAmbiguous(t *testing.T) {
	otherBroker := strings.Replace(broker, "User:b", "User:eve", 1)
	for name, c := range map[string]struct {
		newFiles               []string
		hasDoubt, isUnreadable bool
	}{
		"the same settings":       {[]string{"new/a.properties", broker}, false, false},
		"no settings":             {nil, true, false},
		"two brokers that differ": {[]string{"new/a.properties", broker, "new/b.properties", otherBroker}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			tree(t, append(c.newFiles, "old/a.properties", broker, "old/a.sh", grantEve, "new/a.sh", grantEve)...)
			review, err := aclsource.LoadReview(t.Context(),
				aclsource.Options{Files: []string{"old"}}, aclsource.Change{Files: []string{"new"}})
			if err != nil {
				t.Fatal(err)
			}
			isUnreadable := slices.ContainsFunc(review.Doubts, func(d aclsource.Doubt) bool {
				return d.Weight == aclsource.Unreadable && d.Unchecked
			})
			if (len(review.Doubts) > 0) != c.hasDoubt || isUnreadable != c.isUnreadable {
				t.Errorf("Doubts = %+v, want any: %t, an unreadable one: %t", review.Doubts, c.hasDoubt, c.isUnreadable)
			}
			if got := review.After.Config.SuperUsers; got != "User:a;User:b" {
				t.Errorf("new super.users = %q, want the old ones", got)
			}
		})
	}
}

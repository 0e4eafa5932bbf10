package acl

import (
	"slices"
	"testing"
)

func TestRequestsCheckTheSupportedOperationsAndDeleteOnTheCluster(t *testing.T) {
	for resource := UnknownResource; resource <= User; resource++ {
		want := Operations(resource)
		if resource == Cluster {
			want = append(want, Delete)
			slices.Sort(want)
		}
		if got := CheckedOperations(resource); !slices.Equal(got, want) {
			t.Errorf("CheckedOperations(%s) = %v, want %v", resource, got, want)
		}
	}
}

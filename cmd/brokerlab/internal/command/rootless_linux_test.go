package command

import (
	"strings"
	"testing"
)

func TestOnlyCommandsWithATemporaryLabEnterAUserNamespace(t *testing.T) {
	for line, want := range map[string]bool{
		"run acl":                          true,
		"run --list=false":                 true,
		"run --focus --list":               true,
		"check lab.yaml":                   true,
		"doctor":                           true,
		"bench connections --target kafka": true,
		"bench connections --properties f": true,
		"limits size --target=brokerlab":   true,
		"limits size --properties f":       true,

		"":                false,
		"run --list":      false,
		"run --help":      false,
		"lab up lab.yaml": false,

		"check lab.yaml --bootstrap-server localhost:9092":      false,
		"check lab.yaml --lab quickstart":                       false,
		"bench connections --compare a.json":                    false,
		"bench connections --bootstrap-server localhost:9092":   false,
		"limits size --bootstrap-server localhost:9093 --pid 7": false,
	} {
		if got := labCommand(strings.Fields("brokerlab "+line)) != nil; got != want {
			t.Errorf("labCommand(%q) found a command = %v, want %v", line, got, want)
		}
	}
}

package configset

import (
	"slices"
	"strings"
	"testing"
)

func parse(t *testing.T, line string) Set {
	t.Helper()
	set, err := Parse(strings.Fields(line))
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func TestARepeatedKeyIsComparedAndOtherKeysApplyToEveryRun(t *testing.T) {
	for line, want := range map[string][]string{ // a run is LABEL|CONFIGS
		"":                {"|"},
		"a=1 b=x=y c=":    {"|a=1, b=x=y, c="},
		"a=1 b=x a=1":     {"|a=1, b=x"},
		"a=1 b=x a=2 a=1": {"a=1|a=1, b=x", "a=2|a=2, b=x"},
		"a=1 a=2 b=x b=y": {"a=1, b=x|a=1, b=x", "a=1, b=y|a=1, b=y", "a=2, b=x|a=2, b=x", "a=2, b=y|a=2, b=y"},
		"ssl.key.password=p ssl.key.password=q": {
			"ssl.key.password=[hidden]#1|ssl.key.password=p", "ssl.key.password=[hidden]#2|ssl.key.password=q",
		},
	} {
		var got []string
		for _, run := range parse(t, line).Runs() {
			got = append(got, run.Label.String()+"|"+run.Configs.String())
		}
		if !slices.Equal(got, want) {
			t.Errorf("the runs of %q are %q, want %q", line, got, want)
		}
	}
}

func TestTheLastValueIsTheLastOneTypedEvenIfItWasTypedBefore(t *testing.T) {
	if got := parse(t, "a=1 b=x a=2 a=1").Last().String(); got != "a=1, b=x" {
		t.Errorf("Last = %s, want a=1, b=x", got)
	}
}

func TestATextWithoutAKeyOrAValueIsRefused(t *testing.T) {
	for _, text := range []string{"", "a", "=1"} {
		if set, err := Parse([]string{text}); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", text, set)
		}
	}
}

func TestSecretsAreHiddenAndOtherSecurityConfigsAreShown(t *testing.T) {
	for line, hidden := range map[string]bool{
		"ssl.keystore.password=x":                         true,
		"listener.name.ssl.ssl.keystore.key=x":            true,
		"listener.name.sasl_ssl.plain.sasl.jaas.config=x": true,
		"vendor.api.token=x":                              true,
		"vendor.url=https://user:x@host":                  true,
		"listener.name.ssl.max.connections=5":             false,
		"listener.name.ssl.ssl.client.auth=required":      false,
		"max.ssl.connections=5":                           false,
		"sasl.enabled.mechanisms=PLAIN":                   false,
		"vendor.threads=2":                                false,
	} {
		if got := parse(t, line).Shown()[0]; (got.Value == Hidden) != hidden {
			t.Errorf("%s is shown as %s, want hidden: %t", line, got, hidden)
		}
	}
}

func TestThousandsOfRunsAreRefusedBeforeTheyAreListed(t *testing.T) {
	var tenEach []string
	for _, key := range "abcdefghijklmnopqrstuvwxyz" {
		for _, value := range "0123456789" {
			tenEach = append(tenEach, string(key)+"="+string(value))
		}
	}
	threeKeys := parse(t, strings.Join(tenEach[:30], " ")+" other=1")
	if got := len(threeKeys.Runs()); got != MaxRuns {
		t.Errorf("three keys with ten values give %d runs, want %d", got, MaxRuns)
	}
	if err := CheckRuns("--var", threeKeys, parse(t, "a=1 a=2")); err == nil {
		t.Error("CheckRuns of 2,000 runs in two sets = nil, want an error")
	}
	for _, count := range []int{32, 70, len(tenEach)} {
		if _, err := Parse(tenEach[:count]); err == nil {
			t.Errorf("Parse of %d values = nil, want an error", count)
		}
	}
}

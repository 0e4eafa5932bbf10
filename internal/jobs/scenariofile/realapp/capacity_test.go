package realapp

import (
	"strconv"
	"strings"
	"testing"
)

func TestTheCountThatARefusalNamesIsTheLargestThatFits(t *testing.T) {
	const plenty = 1 << 40
	for want, machine := range map[string]Resources{
		"MiB of memory": {1 << 30, plenty, plenty}, "threads": {plenty, 1000, plenty}, "file descriptors": {plenty, plenty, 1024},
	} {
		other, _ := oneApp(t, "java-consumer")
		g, _ := oneApp(t, "java-consumer")
		other.spec.Count, g.spec.Count = 10, 100_000
		groups := []*Spec{other.spec, g.spec}
		err := CheckCapacity(groups, machine)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("CheckCapacity = %v, want a lack of %s", err, want)
		}
		_, rest, _ := strings.Cut(err.Error(), "fits is ")
		number, _, _ := strings.Cut(rest, ";")
		fits, _ := strconv.Atoi(number)
		for count, ok := range map[int]bool{fits: true, fits + 1: false} {
			g.spec.Count = count
			if err := CheckCapacity(groups, machine); fits == 0 || (err == nil) != ok {
				t.Errorf("%s: %d are said to fit, and CheckCapacity of %d = %v", want, fits, count, err)
			}
		}
	}
}

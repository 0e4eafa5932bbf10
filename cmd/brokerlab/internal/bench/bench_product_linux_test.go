package bench

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

func parseProducts(t *testing.T, line string) benchProducts {
	t.Helper()
	var o benchProducts
	c := &cobra.Command{}
	o.addFlags(c)
	if err := c.ParseFlags(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestRunsAreNamedByWhatDiffers(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("mine/libs", 0o700), os.WriteFile("mine/libs/kafka_2.13-4.4.0.jar", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string][]string{
		"--target kafka --heap 1g --set a=1 --set b=2":            {"kafka:4.4.0"},
		"--target brokerlab --set a=1 --set b=2 --set a=3":        {"a=1", "a=3"},
		"--target kafka --heap 1g --heap 2g":                      {"heap=1g", "heap=2g"},
		"--target brokerlab --target kafka --heap 1g --heap 2g":   {"broker", "kafka:4.4.0 heap=1g", "kafka:4.4.0 heap=2g"},
		"--target brokerlab --target kafka --set a=1 --set a=2":   {"broker a=1", "broker a=2", "kafka:4.4.0 a=1", "kafka:4.4.0 a=2"},
		"--target kafka:mine":                                     {"kafka:4.4.0"},
		"--target kafka --target kafka:mine":                      {"kafka:4.4.0", "kafka:mine"},
		"--target brokerlab --set a.token=one --set a.token=once": {"a.token=[hidden]#1", "a.token=[hidden]#2"},
	} {
		o := parseProducts(t, line)
		all, err := o.combine()
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, v := range all {
			names = append(names, v.Name)
		}
		if !slices.Equal(names, want) {
			t.Errorf("%s measures %q, want %q", line, names, want)
		}
	}
}

func TestEachHeapAndEachValueOfAConfigIsSavedInAFileOfItsOwn(t *testing.T) {
	for line, want := range map[string][]string{
		"--target kafka --heap 256m --heap 1g":             {"run-heap-256m.json", "run-heap-1g.json"},
		"--target brokerlab --set a=1 --set b=2 --set a=3": {"run-a-1.json", "run-a-3.json"},
	} {
		o := &benchOptions{benchProducts: parseProducts(t, line), save: "run.json"}
		if got := o.variantFiles(); !slices.Equal(got, want) {
			t.Errorf("%s --save writes %v, want %v", line, got, want)
		}
	}
}

func TestAHeapIsReadAsEveryOtherSize(t *testing.T) {
	o := parseProducts(t, "--target kafka --heap 1GiB --heap 1.5g --heap 384Mi --heap 512m --heap 2048k")
	all, err := o.combine()
	var got []int64
	for _, v := range all {
		got = append(got, v.Heap)
	}
	if want := []int64{1 << 30, 3 << 29, 384 << 20, 512 << 20, 2 << 20}; err != nil || !slices.Equal(got, want) {
		t.Errorf("heaps = %d, %v, want %d", got, err, want)
	}
}

func TestAHeapThatWouldNotBeMeasuredIsRefused(t *testing.T) {
	for line, kafkaOpts := range map[string]string{
		"--heap 512m":                           "",
		"--target brokerlab --heap 512m":        "",
		"--target kafka --heap 512Mbit":         "",
		"--target kafka --heap 512":             "",
		"--target kafka --heap 1m":              "",
		"--target kafka --heap 0g":              "",
		"--target kafka --heap=":                "",
		"--target kafka --heap 1g --heap 1024m": "",
		"--target kafka --heap 512m":            "-Da=b -Xmx2g",
	} {
		t.Setenv("KAFKA_OPTS", kafkaOpts)
		o := parseProducts(t, line)
		err := o.checkUnused()
		if err == nil {
			_, err = o.variants(cli.Env{Stderr: t.Output()})
		}
		if exit, ok := errors.AsType[*cli.ExitError](err); !ok || exit.Code != cli.StatusNotRun {
			t.Errorf("%s = %v, want status 2", line, err)
		}
	}
}

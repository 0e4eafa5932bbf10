package provider_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/provider"
)

const classes = "org.apache.kafka.common.config.provider."

// The expected values are those of Kafka 4.4.0's AbstractConfig for the same files and variables.
func TestReferencesAreResolvedAsInKafka(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("A", "a")
	t.Setenv("AA", "aa")
	write := func(name, text string) error { return os.WriteFile(name, []byte(text), 0o600) }
	if err := errors.Join(os.MkdirAll("ok/sub", 0o700), os.Mkdir("ok2", 0o700), write("ok/s", "k=grün\\ü\nr=${env:A}\n"), write("ok2/s", "k=out\n"),
		write("ok/pw", "pw\n"), write("ok/sub/f", "x"), os.Symlink("../ok2/s", "ok/link")); err != nil {
		t.Fatal(err)
	}
	const stays, fails = "stays, with a warning", "fails"
	for value, want := range map[string]string{
		"x${env:A}${env::A}": "xaa", "${env:AA}": stays, "${env:UNSET}": stays, "${env:A:-x}": fails, "${spaced:A}": stays, "${A}${x:y}": "${A}${x:y}",
		"${file:DIR/ok/s:k}": "grünü", "${file:ok/s:k}": "grünü", "${file:DIR/ok/s:r}": "${env:A}", "${file:DIR/ok/s:none}": stays,
		"${file:DIR/ok/link:k}": stays, "${file:DIR/ok2/s:k}": stays, "${file:DIR/ok/../ok2/s:k}": stays, "${file:DIR/ok/none:k}": stays,
		"${file:k}": stays, "${any:DIR/ok2/s:k}": "out", "${any:DIR/none:k}": fails,
		"${dir:DIR/ok:pw}": "pw\n", "${dir:DIR/ok:link}": "k=out\n", "${dir:DIR/ok:sub/f}": stays, "${dir:DIR/ok:sub}": stays, "${dir:DIR/ok2:s}": stays,
	} {
		value = strings.ReplaceAll(value, "DIR", dir)
		r := provider.Resolve(map[string]string{
			"config.providers":           "env,file,dir,any, spaced",
			"config.providers.env.class": classes + "EnvVarConfigProvider", "config.providers.env.param.allowlist.pattern": "A|UNSET",
			"config.providers.file.class": classes + "FileConfigProvider", "config.providers.file.param.allowed.paths": dir + "/ok",
			"config.providers.dir.class": classes + "DirectoryConfigProvider", "config.providers.dir.param.allowed.paths": dir + "/ok",
			"config.providers.any.class": classes + "FileConfigProvider", "config.providers.spaced.class": classes + "EnvVarConfigProvider",
			"v": value,
		})
		got := r.Values["v"]
		switch {
		case len(r.Errors) > 0:
			got = fails
		case len(r.Warnings) == 1 && got == value:
			got = stays
		}
		if got != want {
			t.Errorf("%s = %q (%v, %v), want %q", value, got, r.Errors, r.Warnings, want)
		}
	}
}

func TestAnInvalidParameterIsAnError(t *testing.T) {
	t.Parallel()
	for _, c := range [][4]string{
		{"FileConfigProvider", "allowed.paths", "relative", "not absolute"},
		{"DirectoryConfigProvider", "allowed.paths", "/," + t.TempDir() + "/absent", "does not exist"},
		{"EnvVarConfigProvider", "allowlist.pattern", "A)|(.*", "allowlist.pattern"},
	} {
		r := provider.Resolve(map[string]string{"config.providers": "p", "config.providers.p.class": classes + c[0], "config.providers.p.param." + c[1]: c[2]})
		if !strings.Contains(fmt.Sprint(r.Errors), c[3]) {
			t.Errorf("%s=%s: errors %v, want %q", c[1], c[2], r.Errors, c[3])
		}
	}
}

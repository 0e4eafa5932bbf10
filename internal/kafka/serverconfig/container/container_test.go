package container

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

// wantValue checks the value of a variable. It must be marked as unknown exactly if it has a [Placeholder].
func wantValue(t *testing.T, source string, got Variable, want string) {
	t.Helper()
	if got.Value != want || (got.Unknown != "") != strings.Contains(want, Placeholder) {
		t.Errorf("%q: variable = %+v, want the value %q", source, got, want)
	}
}

func TestEnvFileNeverTakesAnUndefinedVariableAsEmpty(t *testing.T) {
	shell := func(name string) (string, bool) { return "shell", name == "SET" }
	for text, want := range map[string]string{
		"set -eu\n# A=b\nexport A=a # comment": "a",
		"A=old\nA=new":                         "new",
		"A=\"one\ntwo\"":                       "one\ntwo",
		"A='$SET $(date)'":                     "$SET $(date)",
		"A=$SET":                               "shell",
		"SET=file\nA=$SET":                     "file",
		"A=${UNSET:-default}":                  "default",
		"A=${env:SET}":                         "${env:SET}", // for a config provider of Kafka
		"A=User:$UNSET":                        "User:" + Placeholder,
		"B=${UNSET}\nA=$B":                     Placeholder,
		"A":                                    Placeholder,
		"A=$(cat users)":                       Placeholder,
	} {
		variables, err := ParseEnv("a.env", text, shell)
		if err != nil {
			t.Errorf("ParseEnv(%q): %v", text, err)
		}
		wantValue(t, text, variables["A"], want)
	}
}

func TestEnvFileErrorHasTheLineButNotTheValue(t *testing.T) {
	for text, wantLine := range map[string]int{"A=\"hunter2": 1, "A='one\ntwo'\n\nhunter2 x": 4} {
		_, err := ParseEnv("a.env", text, nil)
		syntax, ok := errors.AsType[*javaprops.SyntaxError](err)
		if !ok || syntax.Line != wantLine || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("ParseEnv(%q) = %v, want a syntax error in line %d without the value", text, err, wantLine)
		}
	}
}

// composeService parses a service with the given fields, in a directory with the files. The environment of Compose is
// not known, and the file refused.env must not be read.
func composeService(t *testing.T, fields string, files map[string]string) (s Service, dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := func(path string) error {
		if filepath.Base(path) == "refused.env" {
			return fs.ErrPermission
		}
		return nil
	}
	c, err := ParseCompose("compose.yaml", dir, "services:\n  init: {image: x, "+fields+"}\n", nil, check)
	if err != nil || len(c.Services) != 1 {
		t.Fatalf("%s: ParseCompose = %+v, %v, want one service", fields, c, err)
	}
	return c.Services[0], dir
}

func TestComposeVariableHasTheValueThatWinsAndItsFile(t *testing.T) {
	type files = map[string]string
	const override = "services: {init: {environment: {A: override}}}"
	twoFiles := files{"a.env": "A=first", "b.env": "A=second"}
	for _, c := range []struct {
		fields               string
		files                files
		value, file, assumed string
	}{
		{"environment: [A=own]", nil, "own", "compose.yaml", ""},
		{"environment: {A: $$B}", nil, "$B", "compose.yaml", ""},
		{"environment: {A: $B}", nil, Placeholder, "compose.yaml", ""},
		{"environment: [A]", nil, Placeholder, "compose.yaml", ""},
		{"environment: [A]", files{".env": "A=dotenv"}, "dotenv", "compose.yaml", ""},
		{"environment: {A: '${B:-default}'}", nil, "default", "compose.yaml", "B"},
		{"environment: {A: '${B:-default}'}", files{".env": "B=dotenv"}, "dotenv", "compose.yaml", ""},
		{"environment: {B: b}", files{".env": "A=dotenv"}, "", "", ""}, // .env only fills in references
		{"env_file: [a.env, b.env]", twoFiles, "second", "b.env", ""},
		{"env_file: a.env, environment: {A: own}", twoFiles, "own", "compose.yaml", ""},
		{"env_file: a.env, environment: {A: $A}", twoFiles, Placeholder, "compose.yaml", ""},
		{"environment: {A: own}", files{"compose.override.yml": override}, "override", "compose.override.yml", ""},
		{"environment: {A: own}", files{"prod.yml": override}, "own", "compose.yaml", ""},
		{
			"environment: {A: own}",
			files{"prod.yml": override, ".env": "COMPOSE_FILE=compose.yaml:prod.yml"},
			"override", "prod.yml", "",
		},
		{"extends: {file: base.yml, service: init}", files{"base.yml": override}, "override", "base.yml", ""},
	} {
		s, _ := composeService(t, c.fields, c.files)
		got := s.Variables["A"]
		wantValue(t, c.fields, got, c.value)
		if s.Err != nil || got.File != c.file || got.Assumed != c.assumed {
			t.Errorf("%s: A = %+v, %v, want File %q and Assumed %q", c.fields, got, s.Err, c.file, c.assumed)
		}
	}
}

func TestComposeServiceSaysWhetherItStartsAndIsComplete(t *testing.T) {
	for fields, want := range map[string]struct{ isOptional, isIncomplete bool }{
		"deploy: {replicas: 1}":  {},
		"deploy: {replicas: 0}":  {isOptional: true},
		"deploy: {replicas: $N}": {isOptional: true},
		"scale: 0":               {isOptional: true},
		"profiles: [tools]":      {isOptional: true},

		"env_file: [{path: missing.env, required: false}]": {},
		"env_file: missing.env":                            {isIncomplete: true},
		"env_file: refused.env":                            {isIncomplete: true},
		"extends: {file: missing.yml, service: a}":         {isIncomplete: true},
	} {
		s, _ := composeService(t, fields, map[string]string{"refused.env": "A=a"})
		if s.Optional != want.isOptional || (s.Err != nil) != want.isIncomplete || len(s.Variables) > 0 {
			t.Errorf("%s: Optional = %t, Err = %v, Variables = %v, want %+v",
				fields, s.Optional, s.Err, s.Variables, want)
		}
	}
}

func TestComposeReplacesVariablesBeforeItSplitsACommand(t *testing.T) {
	for fields, want := range map[string][]string{
		"command: grant $USERS":                     {"grant", "ann", "bob"},
		"command: [grant, $USERS]":                  {"grant", "ann bob"},
		"command: [grant, $UNSET]":                  {"grant", Placeholder},
		"command: [grant $$A], entrypoint: bash -c": {"bash", "-c", "grant $A"},
	} {
		if s, _ := composeService(t, fields, map[string]string{".env": "USERS=ann bob"}); !slices.Equal(s.Args, want) {
			t.Errorf("%s: Args = %q, want %q", fields, s.Args, want)
		}
	}
}

func TestPathInAContainerBelongsToTheClosestMount(t *testing.T) {
	s, dir := composeService(t, "volumes: ['./all:/acls/', './prod.sh:/acls/a.sh:ro', 'data:/data']", nil)
	for inside, want := range map[string]string{
		"/acls/a.sh": "prod.sh", "/acls/x/b.sh": "all/x/b.sh", "/acls": "all",
		"/acls2/a.sh": "", "/acls/../a.sh": "", "acls/a.sh": "", "/data/a.sh": "",
	} {
		got, ok := s.Mounts.HostPath(inside)
		if ok != (want != "") || strings.TrimPrefix(got, dir+"/") != want {
			t.Errorf("HostPath(%q) = %q, %t, want %q", inside, got, ok, want)
		}
	}
}

// podService parses a resource with one container. The only known ConfigMap is named "known".
func podService(t *testing.T, spec string) Service {
	t.Helper()
	var document yaml.Node
	if err := yaml.Unmarshal([]byte("spec: {"+spec+"}"), &document); err != nil {
		t.Fatal(err)
	}
	configMaps := map[string]map[string]string{"known": {"A": "mapped"}}
	services, err := ParsePod("job.yaml", document.Content[0], func(name string) map[string]string {
		return configMaps[name]
	})
	if err != nil || len(services) != 1 {
		t.Fatalf("%s: ParsePod = %+v, %v, want one container", spec, services, err)
	}
	return services[0]
}

func TestPodCommandGetsOnlyTheValuesThatAreKnown(t *testing.T) {
	const known, secret = "{configMapRef: {name: known}}", "{secretRef: {name: known}}"
	for fields, want := range map[string]string{
		"env: []":                      "$(A)",
		"env: [{name: A, value: own}]": "own",
		"env: [{name: B, value: b}, {name: A, value: '$(B) $$(B)'}]": "b $(B)",
		"env: [{name: A, value: $(B)}, {name: B, value: b}]":         "$(B)",

		"env: [{name: A, valueFrom: {configMapKeyRef: {name: known, key: A}}}]":   "mapped",
		"env: [{name: A, valueFrom: {configMapKeyRef: {name: missing, key: A}}}]": Placeholder,
		"env: [{name: A, valueFrom: {secretKeyRef: {name: known, key: A}}}]":      Placeholder,

		"envFrom: [" + known + "]":                                "mapped",
		"envFrom: [{prefix: P_, configMapRef: {name: known}}]":    "$(A)",
		"envFrom: [" + known + ", " + secret + "]":                Placeholder, // the Secret may replace it
		"envFrom: [" + secret + ", " + known + "]":                "mapped",
		"envFrom: [" + secret + "], env: [{name: A, value: own}]": "own",
	} {
		s := podService(t, "containers: [{command: [grant], args: [$(A)], "+fields+"}]")
		if !slices.Equal(s.Args, []string{"grant", want}) {
			t.Errorf("%s: Args = %q, want grant and %q", fields, s.Args, want)
		}
	}
}

func TestWorkloadThatStartsNoPodIsOptional(t *testing.T) {
	const pods = "template: {spec: {initContainers: [{image: x}]}}"
	for spec, want := range map[string]bool{
		pods:                      false,
		"replicas: 1, " + pods:    false,
		"suspend: false, " + pods: false,
		"replicas: 0, " + pods:    true,
		"parallelism: 0, " + pods: true,
		"suspend: true, " + pods:  true,

		"jobTemplate: {spec: {" + pods + "}}":                 false,
		"suspend: true, jobTemplate: {spec: {" + pods + "}}":  true,
		"jobTemplate: {spec: {suspend: true, " + pods + "}}":  true,
		"jobTemplate: {spec: {parallelism: 0, " + pods + "}}": true,
	} {
		if got := podService(t, spec).Optional; got != want {
			t.Errorf("%s: Optional = %t, want %t", spec, got, want)
		}
	}
}

func TestPodMountsOnlyTheSelectedEntriesOfAConfigMap(t *testing.T) {
	const all, one = "configMap: {name: m}", "configMap: {name: m, items: [{key: a, path: b}]}"
	for _, c := range []struct {
		volume, subPath string
		want            Mounts
	}{
		{all, "", Mounts{"/acls": ConfigMapPath("m", "")}},
		{all, "a", Mounts{"/acls": ConfigMapPath("m", "a")}},
		{one, "", Mounts{"/acls/b": ConfigMapPath("m", "a")}},
		{one, "b", Mounts{"/acls": ConfigMapPath("m", "a")}},
		{one, "a", nil},
		{"emptyDir: {}", "", nil},
	} {
		s := podService(t, "volumes: [{name: v, "+c.volume+"}], "+
			"containers: [{volumeMounts: [{name: v, mountPath: /acls/, subPath: '"+c.subPath+"'}]}]")
		if !maps.Equal(s.Mounts, c.want) {
			t.Errorf("%s, subPath %q: Mounts = %v, want %v", c.volume, c.subPath, s.Mounts, c.want)
		}
	}
}

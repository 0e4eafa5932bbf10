package e2e

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// packageLayout holds the paths at which a package format installs its files.
type packageLayout struct{ binary, manual, license, thirdParty, bash, zsh, fish string }

// check compares the files below root with the binary under test.
func (l packageLayout) check(t *testing.T, root string) {
	t.Helper()
	program := filepath.Join(root, l.binary)
	harness.MustRun(t, "", "cmp", program, harness.BinaryPath(t))
	harness.MustRun(t, "", "cmp", filepath.Join(root, l.license), "../LICENSE")
	checkLinks(t, filepath.Join(root, l.manual))
	for shell, file := range map[string]string{"bash": l.bash, "zsh": l.zsh, "fish": l.fish} {
		if harness.ReadFile(t, filepath.Join(root, file)) != harness.MustRun(t, "", program, "completion", shell) {
			t.Errorf("%s is not the completion for %s", file, shell)
		}
	}
	if odd := harness.MustRun(t, "", "find", root, "-type", "f", "!", "-perm", "644", "!", "-perm", "755"); odd != "" {
		t.Errorf("these files have neither mode 644 nor 755:\n%s", odd)
	}

	info, err := buildinfo.ReadFile(program)
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("the build information = %v, %v, want modules", info, err)
	}
	wanted := []string{"Go standard library: LICENSE", ": NOTICE ==", ": dotenv/LICENSE ==", "Permission is hereby granted"}
	for _, module := range info.Deps {
		wanted = append(wanted, "== "+module.Path+" "+module.Version+": ")
	}
	texts := harness.ReadFile(t, filepath.Join(root, l.thirdParty))
	for _, want := range wanted {
		if !strings.Contains(texts, want) {
			t.Errorf("%s lacks %q", l.thirdParty, want)
		}
	}
}

func TestPackagesHaveTheBinaryManualCompletionsAndAllLicenses(t *testing.T) {
	t.Parallel()
	installed := packageLayout{
		binary: "bin/brokerlab",
		manual: "share/doc/brokerlab",
		bash:   "share/bash-completion/completions/brokerlab",
		fish:   "share/fish/vendor_completions.d/brokerlab.fish",
	}
	t.Run("deb", func(t *testing.T) {
		layout := installed
		layout.license = "share/doc/brokerlab/copyright"
		layout.thirdParty = "share/doc/brokerlab/THIRD-PARTY-LICENSES"
		layout.zsh = "share/zsh/vendor-completions/_brokerlab"
		layout.check(t, strings.TrimSuffix(harness.PackagedBinary(t), layout.binary))
	})
	t.Run("rpm", func(t *testing.T) {
		kit.Long(t, "it compresses the binary again")
		if _, err := exec.LookPath("bsdtar"); err != nil {
			t.Skip("missing dependency: bsdtar is not installed: make deps installs it")
		}
		root := t.TempDir()
		harness.MustRun(t, "", "bsdtar", "-xpf", harness.BuildPackage(t, "rpm"), "-C", root)
		layout := installed
		layout.license = "share/licenses/brokerlab/LICENSE"
		layout.thirdParty = "share/licenses/brokerlab/THIRD-PARTY-LICENSES"
		layout.zsh = "share/zsh/site-functions/_brokerlab"
		layout.check(t, filepath.Join(root, "usr"))
	})
	t.Run("tar.gz", func(t *testing.T) {
		kit.Long(t, "it compresses the binary again")
		root := t.TempDir()
		harness.MustRun(t, "", "tar", "-xpf", harness.BuildPackage(t, "tar.gz"), "-C", root)
		layout := packageLayout{
			binary: "brokerlab", manual: ".", license: "LICENSE", thirdParty: "THIRD-PARTY-LICENSES",
			bash: "completions/brokerlab.bash", zsh: "completions/brokerlab.zsh", fish: "completions/brokerlab.fish",
		}
		version := strings.Fields(harness.MustRun(t, "", harness.BinaryPath(t), "version"))[1]
		layout.check(t, filepath.Join(root, "brokerlab-"+version+"-linux-"+runtime.GOARCH))
	})
}

func TestPackagingRefusesBadInputAndWritesNothing(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "dist")
	for _, args := range [][]string{{out}, {out, "absent"}, {out, "../LICENSE"}, {out, harness.BinaryPath(t), "deb", "zip"}} {
		got := harness.Run(t, "", "../scripts/package.sh", args...)
		if _, err := os.Stat(out); got.Code != 2 || err == nil {
			t.Errorf("package.sh %v = %+v, want exit status 2 and no directory", args, got)
		}
	}
}

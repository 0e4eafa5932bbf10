package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each helper is copied into a small module with brokerlab's name, whose command is quick to build.
func TestAChangedBinaryDiscardsCachedTestResults(t *testing.T) {
	for name, files := range map[string][]string{
		"testenv": {"internal/dev/testenv/binary.go", "internal/dev/testenv/testbinary/testbinary.go"},
		"kit":     {"e2e/internal/kit/binary.go", "internal/dev/testenv/testbinary/testbinary.go"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir() // the module is in root/m
			write := func(file, text string) {
				t.Helper()
				path := filepath.Join(root, file)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			for _, file := range files {
				text, err := os.ReadFile("../../../" + file)
				if err != nil {
					t.Fatal(err)
				}
				write("m/"+file, string(text))
			}
			dir := filepath.Dir(files[0])
			write("m/go.mod", "module github.com/brokerlab/brokerlab\n\ngo 1.27\n")
			write("m/"+dir+"/run_test.go", "package "+name+`
				import ("os/exec"; "testing")
				func TestRun(t *testing.T) { out, _ := exec.Command(Binary(t)).CombinedOutput(); t.Log(string(out)) }`)
			write("m/cmd/brokerlab/data/text", "first text")
			write("m/cmd/brokerlab/main.go", `package main
				import _ "embed"
				//go:embed data/text
				var text string
				func main() { print(text) }`)

			binary := ""
			expect := func(want string) {
				t.Helper()
				cmd := exec.Command("go", "test", "-v", "./"+dir)
				cmd.Dir = filepath.Join(root, "m")
				cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "BROKERLAB_BINARY="+binary)
				if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
					t.Fatalf("go test = %v, want %q in its output:\n%s", err, want, out)
				}
			}
			expect("first text")
			expect("(cached)")
			write("m/cmd/brokerlab/data/text", "changed text")
			expect("changed text")
			write("m/cmd/brokerlab/new.go", `package main; func init() { print("new file") }`)
			expect("new file")

			binary = filepath.Join(root, "outside")
			write("outside", "#!/bin/sh\necho first script")
			expect("first script")
			expect("(cached)")
			write("outside", "#!/bin/sh\necho changed script")
			expect("changed script")
		})
	}
}

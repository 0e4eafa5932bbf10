package toolcommand

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestAShellPassesCredentialsOnlyIfThereAreAny(t *testing.T) {
	const path = "/a b/it's *.properties"
	list := Command{Tool: ACLs, Arguments: []string{"--list"}}
	produce := Command{Tool: ConsoleProducer, Servers: "[::1]:9092", Config: path}
	oldProduce := Command{Tool: ConsoleProducer, Config: path, Before42: true}
	for _, test := range []struct {
		command  Command
		variable string
		want     []string
	}{
		{list, "OTHER=1", []string{"k:9092", "--list"}},
		{list, "COMMAND_CONFIG=", []string{"k:9092", "--list"}},
		{list, "COMMAND_CONFIG=" + path, []string{"k:9092", "--command-config=" + path, "--list"}},
		{produce, "COMMAND_CONFIG=other", []string{"[::1]:9092", "--command-config", path}},
		{oldProduce, "OTHER=1", []string{"k:9092", "--producer.config", path}},
	} {
		want := append([]string{string(test.command.Tool), "--bootstrap-server"}, test.want...)
		for _, text := range []string{test.command.Line(), test.command.Lines()} {
			shell := exec.CommandContext(t.Context(), "sh", "-uc", `printf '%s\n' `+text)
			shell.Env = []string{"BOOTSTRAP=k:9092", test.variable}
			out, err := shell.Output()
			if got := strings.Split(strings.TrimSpace(string(out)), "\n"); err != nil || !slices.Equal(got, want) {
				t.Errorf("with %s, sh reads %s as %q, %v, want %q", test.variable, text, got, err, want)
			}
		}
	}
}

package command

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/vendormock"
)

func startOtherVendor(t *testing.T) *vendormock.Broker {
	t.Helper()
	return vendormock.Start(t, func(advertised string) string {
		return admintest.Real(t, []string{
			"listeners=PLAINTEXT://127.0.0.1:0", "advertised.listeners=PLAINTEXT://" + advertised, "max.connections=100",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
		}).Addr("PLAINTEXT").String()
	})
}

// clusterCommands has command lines for each command that takes --bootstrap-server. A command without lines never connects.
func clusterCommands() map[string][]string {
	const acls = "../../../../examples/acls/acls.txt"
	const quota = "--alter --entity-type clients --entity-default --add-config request_percentage=50"
	commands := map[string][]string{
		"brokerlab acls":                 {"--list", "--add --allow-principal User:a --operation Read --topic t"},
		"brokerlab acls diff":            {acls},
		"brokerlab acls expand":          {""},
		"brokerlab acls explain":         {"--principal User:a --host 10.0.0.1 --operation Read --topic t"},
		"brokerlab acls export":          {"--to ksm-csv"},
		"brokerlab acls fold":            {""},
		"brokerlab acls import":          {acls + " --yes"},
		"brokerlab acls lint":            {""},
		"brokerlab acls matrix":          {""},
		"brokerlab acls suggest":         {"--log ../../../../examples/acls/kafka-authorizer.log"},
		"brokerlab bench connections":    {"--steps 5 --warm-up 0 --settle 0 --yes", "--steps 120 --warm-up 0 --settle 0 --timeout 1s --yes"},
		"brokerlab check":                {"LABFILE --principal User:ANONYMOUS"},
		"brokerlab clients diff":         {""},
		"brokerlab clients lint":         {""},
		"brokerlab clients list":         {""},
		"brokerlab clients show":         {"--client-id a"},
		"brokerlab cluster show":         {""},
		"brokerlab configs":              {"--describe --entity-type brokers --entity-name 1 --all", quota},
		"brokerlab connections clients":  {""},
		"brokerlab connections close":    {"--all", "--all --yes"},
		"brokerlab connections list":     {"", "--wide", "--closed", "--group-by subnet", "--listener PLAINTEXT"},
		"brokerlab connections timeline": {"--listener PLAINTEXT"},
		"brokerlab connections watch":    {"--count 2 --interval 10ms"},
		"brokerlab fleet run":            {"--topic fleet --brokers ADDRESS --connections 5 --hold 100ms --yes WITH_WORKER"},
		"brokerlab fleet worker":         {"--topic fleet UNTIL_STOPPED"},
		"brokerlab kernel reconcile":     {""},
		"brokerlab kernel show":          {""},
		"brokerlab kernel watch":         {"--count 2 --interval 10ms"},
		"brokerlab lab init":             {""},
		"brokerlab limits show":          {""},
		"brokerlab limits size":          {"--memory 8GiB --connections 20 --settle 10ms --pid PID --yes OVER_TLS"},
		"brokerlab limits watch":         {"--count 2 --interval 10ms"},
		"brokerlab ui":                   {"--interval 100ms --listen 127.0.0.1:0 UNTIL_STOPPED"},
		"kafka-acls.sh":                  {"--list"},
		"kafka-client-connections.sh":    {"--list"},
		"kafka-configs.sh":               {quota},
	}
	for _, features := range []string{"brokerlab features", "kafka-features.sh"} {
		commands[features] = nil
		commands[features+" describe"] = []string{""}
		commands[features+" disable"] = []string{"--feature group.version"}
		commands[features+" downgrade"] = []string{"--feature group.version=0"}
		commands[features+" upgrade"] = []string{"--feature group.version=1"}
		commands[features+" feature-dependencies"] = nil
		commands[features+" version-mapping"] = nil
	}
	return commands
}

func TestEveryCommandWithABootstrapServerIsTriedOnAnotherVendor(t *testing.T) {
	t.Parallel()
	var paths []string
	var visit func(path string, c *cobra.Command)
	visit = func(path string, c *cobra.Command) {
		if c.Flag("bootstrap-server") != nil {
			paths = append(paths, path)
		}
		for _, sub := range c.Commands() {
			visit(path+" "+sub.Name(), sub)
		}
	}
	for _, name := range append(slices.Collect(maps.Keys(scripts())), "brokerlab") {
		visit(name, newRoot(cli.Env{}, name))
	}
	slices.Sort(paths)
	if tried := slices.Sorted(maps.Keys(clusterCommands())); !slices.Equal(tried, paths) {
		t.Errorf("clusterCommands() has %q, want %q", tried, paths)
	}
}

func TestNoCommandSendsItsOwnRequestsToAnotherVendor(t *testing.T) {
	t.Parallel()
	lab := t.TempDir() + "/lab.yaml"
	const expectation = `{principal: "User:ANONYMOUS", from: 10.1.0.1, resource: "Topic:t", operations: {DESCRIBE: allow}}`
	if err := os.WriteFile(lab, []byte("name: x\nbrokers: 1\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nexpect: ["+expectation+"]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, lines := range clusterCommands() {
		for _, line := range lines {
			t.Run(path+" "+line, func(t *testing.T) {
				t.Parallel()
				vendor := startOtherVendor(t)
				args := strings.NewReplacer("ADDRESS", vendor.Addr(), "LABFILE", lab, "PID", strconv.Itoa(os.Getpid())).Replace(line)
				got := runAgainst(t, vendor, path, args)
				if vendor.Requests() == 0 {
					t.Errorf("the command sent no request: %+v", got)
				}
				if keys := vendor.PrivateRequests(); len(keys) > 0 {
					t.Errorf("requests with the vendor's private keys = %v, want none", keys)
				}
			})
		}
	}
}

// runAgainst runs a command against the mock broker. args may end with a marker that changes how it is run:
//   - UNTIL_STOPPED: run it in the background, stop it once the mock has seen eight requests, and return an empty
//     result.
//   - WITH_WORKER: also run a fleet worker.
//   - OVER_TLS: connect over TLS.
func runAgainst(t *testing.T, vendor *vendormock.Broker, commandPath, args string) commandResult {
	t.Helper()
	serverFlags := " --bootstrap-server " + vendor.Addr() + " "
	if rest, ok := strings.CutSuffix(args, "UNTIL_STOPPED"); ok {
		stopCommand := startCommand(t, commandPath+serverFlags+rest)
		defer stopCommand()
		testenv.Eventually(t, "the command's requests", func() bool { return vendor.Requests() >= 8 })
		return commandResult{}
	}
	if rest, ok := strings.CutSuffix(args, "WITH_WORKER"); ok {
		stopWorker := startCommand(t, "brokerlab fleet worker --topic fleet"+serverFlags)
		defer stopWorker()
		args = rest
	}
	if rest, ok := strings.CutSuffix(args, "OVER_TLS"); ok {
		serverFlags = overTLS(t, vendor.Addr())
		args = rest
	}
	// a file instead of a buffer, because the command's worker processes write to it too
	output := must(os.Create(t.TempDir() + "/output"))
	defer output.Close()
	code := Run(t.Context(), strings.Fields(commandPath+serverFlags+args), cli.Env{Stdin: strings.NewReader(""), Stdout: output, Stderr: output})
	return commandResult{code: code, out: string(must(os.ReadFile(output.Name())))}
}

// overTLS puts a TLS listener in front of an address, and returns the flags that connect to it.
func overTLS(t *testing.T, address string) string {
	t.Helper()
	certified := httptest.NewTLSServer(nil) // it has a certificate for 127.0.0.1
	certified.Close()
	l := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates}))
	t.Cleanup(func() { l.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			if broker, err := net.Dial("tcp", address); err == nil {
				go forward(broker, client)
				go forward(client, broker)
			}
		}
	}()
	dir := t.TempDir()
	err := errors.Join(
		os.WriteFile(dir+"/ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}), 0o600),
		os.WriteFile(dir+"/client.properties", []byte("security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location="+dir+"/ca.pem\n"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	return " --bootstrap-server " + l.Addr().String() + " --command-config " + dir + "/client.properties "
}

// startCommand runs a command line until stop is called.
func startCommand(t *testing.T, line string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		Run(ctx, strings.Fields(line), cli.Env{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard})
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func TestLimitsOfAnotherVendorComeFromItsConfigs(t *testing.T) {
	t.Parallel()
	got := run(t, "brokerlab", "limits", "show", "--format", "json", "--bootstrap-server", startOtherVendor(t).Addr())
	if got.code != 0 || !strings.Contains(got.out, `"max.connections"`) {
		t.Errorf("limits show = %+v, want status 0 and the limit", got)
	}
}

func TestANamedKeyIsTheOnlyOneSentToAnotherVendor(t *testing.T) {
	t.Parallel()
	vendor := startOtherVendor(t)
	run(t, "brokerlab", "connections", "list", "--api-key", "93", "--bootstrap-server", vendor.Addr())
	if keys := slices.Compact(vendor.PrivateRequests()); !slices.Equal(keys, []int16{93}) {
		t.Errorf("requests with the vendor's private keys = %v, want only 93", keys)
	}
}

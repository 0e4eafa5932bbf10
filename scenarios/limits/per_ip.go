package limits

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("max.connections.per.ip=0", Label("limits"), func() {
	It("is refused at startup without overrides, with a message that names both configs", func(ctx SpecContext) {
		stage.Alone() // This spec needs no lab, only the checks for leaks.
		out, err := runBroker(ctx, "max.connections.per.ip=0")
		exit, failed := errors.AsType[*exec.ExitError](err)
		Expect(failed).To(BeTrue(),
			"whether the broker exits with a failure at max.connections.per.ip=0 (error: %v, output: %q)", err, out)
		Expect(exit.ExitCode()).NotTo(BeZero(), "exit status of a broker with max.connections.per.ip=0")
		const message = "max.connections.per.ip can be set to zero only if " +
			"max.connections.per.ip.overrides property is set."
		Expect(out).To(ContainSubstring(message), "output of a broker with max.connections.per.ip=0")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("admits only the addresses that have overrides", func(ctx SpecContext) {
		f := newFixture(ctx)
		// The addresses of the stage's admin client need overrides too, or it would be locked out.
		overrides := []string{"10.1.0.10:3"}
		for _, address := range f.OwnAddresses(ctx) {
			overrides = append(overrides, address+":1000")
		}
		// Set both configs in one request, because the broker refuses a maximum of 0 without overrides.
		f.Set(ctx, "max.connections.per.ip.overrides="+strings.Join(overrides, ","), "max.connections.per.ip=0")
		monitor := f.monitorLimit(ctx, 3, plain, ssl, saslPlain, saslSSL)

		By("an address without an override is refused")
		withoutOverride := f.Group(clientNet, plain, stage.Nobody, 1)
		withoutOverride.Source = f.Network(clientNet).At("10.1.0.11")
		Eventually(func() error { return f.Fleet(ctx, withoutOverride).FirstError() }).
			WithContext(ctx).WithTimeout(timeout).
			Should(HaveOccurred(), "error of a client from 10.1.0.11, which the broker should refuse")

		By("an address with an override of 3 gets three connections")
		withOverride := f.Group(clientNet, ssl, "alice", 5)
		withOverride.Source = f.Network(clientNet).At("10.1.0.10")
		clients := f.Fleet(ctx, withOverride)
		Expect(clients.UpCount()).To(Equal(3),
			"connected clients from 10.1.0.10, given the outcomes %v", clients.Stats().Outcomes)

		By("the overrides cannot be removed")
		refusal := f.TrySet(ctx, "max.connections.per.ip.overrides=")
		Expect(refusal.Code).To(BeEquivalentTo(kerr.InvalidRequest.Code),
			"error code of emptying max.connections.per.ip.overrides (42 is INVALID_REQUEST; message %q)", refusal.Text)
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

// runBroker runs a broker with one extra property and waits for it to exit. It returns the broker's output and exit
// error. The property must make startup fail, because nothing else stops the broker before ctx ends.
func runBroker(ctx context.Context, property string) (string, error) {
	GinkgoHelper()
	dir, err := os.MkdirTemp(rootless.TempDir(), "brokerlab-start-")
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(os.RemoveAll, dir)
	config := filepath.Join(dir, "server.properties")
	properties := []string{
		"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + filepath.Join(dir, "data"), property,
	}
	if stage.Target().IsKafka() {
		properties = append(properties, "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
			"process.roles=broker,controller",
			"controller.listener.names=CONTROLLER", "controller.quorum.voters=1@127.0.0.1:1")
	}
	Expect(os.WriteFile(config, []byte(strings.Join(properties, "\n")+"\n"), 0o600)).To(Succeed())
	cmd, err := stage.Target().Command(ctx, config)
	Expect(err).NotTo(HaveOccurred())
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err = cmd.Run()
	return out.String(), err
}

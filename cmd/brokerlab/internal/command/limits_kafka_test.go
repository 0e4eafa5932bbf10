//go:build linux

package command

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/inspect"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
)

// collapseSpaces replaces each run of spaces in text by one space.
func collapseSpaces(text string) string { return regexp.MustCompile(` +`).ReplaceAllString(text, " ") }

func TestKey93IsNotSentToABrokerWithTheStreamsAPIs(t *testing.T) {
	t.Parallel()
	c := admintest.Start(t, &admintest.Broker{NodeID: 1, Keys: []int16{88, 89, 93}, Handle: func(req kmsg.Request) kmsg.Response {
		t.Errorf("the broker received a request with key %d", req.Key())
		return req.ResponseKind()
	}})
	got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0))
	if got.code != 1 || !strings.Contains(got.errout, "connections list --pid PID") {
		t.Errorf("connections list = %+v, want exit 1 and --pid as the next step", got)
	}
}

func TestLimitsFromConfigsAreThoseOfDescribeLimits(t *testing.T) {
	t.Parallel()
	show := func(ownAPIs string) (limits []string, doc inspect.JSONLimits) {
		b := admintest.Real(t, []string{
			"listeners=PLAINTEXT://127.0.0.1:0,APPS://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,APPS:PLAINTEXT",
			"max.connections=50", "listener.name.apps.max.connections=7", "max.connections.per.ip=20", "max.ssl.connections=9",
			"max.connections.per.ip.overrides=10.0.0.1:3,2001:db8::1:4", "brokerlab.apis.enable=" + ownAPIs,
			"brokerlab.allow.unenforced.quotas=true",
		})
		server := "--bootstrap-server=" + b.Addr("PLAINTEXT").String()
		for _, change := range []string{
			"--entity-type brokers --entity-default --add-config max.connection.creation.rate=500",
			"--entity-type ips --entity-default --add-config connection_creation_rate=400",
			"--entity-type ips --entity-name 10.0.0.2 --add-config connection_creation_rate=5",
			"--user alice --client-defaults --add-config producer_byte_rate=1000,request_percentage=5,controller_mutation_rate=1",
		} {
			if got := run(t, append([]string{"brokerlab", "configs", server, "--alter"}, strings.Fields(change)...)...); got.code != 0 {
				t.Fatalf("%s = %+v", change, got)
			}
		}
		if got := run(t, "brokerlab", "connections", "list", server); got.code != 0 || !strings.Contains(got.out, "User:ANONYMOUS") {
			t.Errorf("connections list with brokerlab.apis.enable=%s = %+v", ownAPIs, got)
		}
		got := run(t, "brokerlab", "limits", "show", server, "--format=json")
		if err := json.Unmarshal([]byte(got.out), &doc); err != nil || got.code != 0 {
			t.Fatalf("limits show = %+v: %v", got, err)
		}
		text := func(v ...any) string {
			raw, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			return string(raw)
		}
		for _, l := range doc.Brokers[0].Limits {
			limits = append(limits, text(l.Name, l.Scope, l.ListenerName, l.Unit, l.Value, l.Source, l.SetBy))
		}
		for _, a := range doc.Brokers[0].Addresses {
			if a.Address != "127.0.0.1" { // it has a row only where its connection is counted
				limits = append(limits, text(a.Address, a.Max, a.MaxSource, a.MaxSetBy, a.Rate, a.RateSource, a.RateOwn))
			}
		}
		for _, q := range doc.Brokers[0].ClientQuotas.Quotas {
			limits = append(limits, text(q.Name, q.Entity, q.Value, q.Enforced))
		}
		return limits, doc
	}
	want, _ := show("true")
	got, doc := show("false")
	g := gomega.NewWithT(t)
	g.Expect(got).To(gomega.ConsistOf(want))
	g.Expect(got).To(gomega.HaveLen(15))
	b := doc.Brokers[0]
	g.Expect([]any{b.Limits[0].InUse, b.Limits[0].HeadRoom, b.Listeners[0].Connections, b.Listeners[0].Next, b.Addresses[0].Connections}).
		To(gomega.HaveEach(gomega.BeNil()), "what was not counted")
}

func TestLongLimitsOfKafkaAreShownWithoutAnErrorInItsLog(t *testing.T) {
	testenv.Long(t, "it starts two releases of Apache Kafka")
	for _, version := range []string{"4.4.0", "3.9.1"} {
		t.Run(version, func(t *testing.T) {
			addresses := testkafka.FreeAddresses(t, testkafka.Host, 3)
			server, apps := addresses[0], addresses[1]
			kafka := startLimitedKafka(t, version, server, apps, addresses[2])
			pid := strconv.Itoa(kafka.Process.Pid)
			show := func(args ...string) string {
				got := run(t, append([]string{"brokerlab", "limits", "show", "--bootstrap-server", server}, args...)...)
				return collapseSpaces(got.out + got.errout)
			}
			g := gomega.NewWithT(t)
			g.Eventually(show).WithTimeout(2 * time.Minute).WithPolling(time.Second).Should(gomega.ContainSubstring("max.connections APPS 3 - - static\n"))
			g.Expect(show()).NotTo(gomega.ContainSubstring("max.ssl.connections"), "Kafka ignores it")
			for range 6 { // three get a slot, the acceptor holds one, and two stay in the accept queue
				c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}}).Dial("tcp", apps)
				g.Expect(err).NotTo(gomega.HaveOccurred())
				t.Cleanup(func() { _ = c.Close() })
			}
			g.Eventually(show).WithArguments("--pid", pid).WithTimeout(time.Minute).Should(gomega.And(
				gomega.ContainSubstring("max.connections APPS 3 3 0 static\n"), gomega.ContainSubstring("APPS PLAINTEXT 3 2 of 50 - - - - -\n"),
				gomega.ContainSubstring("127.0.0.9 4 8 (own) - unlimited -\n")))
			g.Expect(show("--listener", "CONTROLLER")).To(gomega.ContainSubstring(`no broker listener "CONTROLLER"`))
			g.Expect(show("--pid", strconv.Itoa(os.Getppid()))).To(gomega.ContainSubstring("--pid: "))
			for _, command := range []string{
				"connections list", "connections list --api-key 94", "connections list --wide", "connections list --closed", "connections watch --count 1",
				"connections list --group-by subnet", "connections clients",
			} {
				got := run(t, append(strings.Fields("brokerlab "+command), "--bootstrap-server", server)...)
				g.Expect(got.code).To(gomega.Equal(1), command)
				g.Expect(got.errout).To(gomega.ContainSubstring("connections list --pid PID"), command)
			}
			g.Expect(kafka.Log()).To(gomega.And(
				gomega.ContainSubstring("Kafka Server started"), gomega.Not(gomega.ContainSubstring("ERROR"))))
		})
	}
}

// startLimitedKafka starts a broker whose listener APPS admits three connections.
func startLimitedKafka(t *testing.T, version, server, apps, controller string) *testkafka.Node {
	t.Helper()
	kafka := testkafka.New(t, version)
	kafka.Start("node.id=7", "controller.quorum.voters=7@"+controller,
		fmt.Sprintf("listeners=PLAINTEXT://%s,APPS://%s,CONTROLLER://%s", server, apps, controller),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,APPS:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"listener.name.apps.max.connections=3", "max.connections.per.ip.overrides=127.0.0.9:8", "max.ssl.connections=5")
	return kafka
}

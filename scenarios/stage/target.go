package stage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/netlab/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// TargetVariable is the environment variable that says which product specs run against, as [ParseTarget] reads it. The runner
// sets it; without it that is brokerlab's own broker.
const TargetVariable = "BROKERLAB_TARGET"

// Product is a broker that specs can run against. The zero value is brokerlab's own.
type Product struct {
	// Kafka is the release of Apache Kafka, such as 4.4.0; "" for brokerlab's own broker.
	Kafka string
	// Home is the absolute directory of that release; "" for the one that was fetched.
	Home string
}

// ErrTarget is returned for a text that names no product.
var ErrTarget = errors.New("want brokerlab, kafka or kafka:VERSION, such as kafka:3.9, or a release as kafka:DIR or kafka:FILE.tgz")

// ParseTarget reads a product: brokerlab (or broker), kafka (the release that brokerlab is made after), kafka:VERSION, as
// [kafkahome.ParseVersion] reads it, or kafka:PATH, which [kafkahome.Open] reads and may unpack.
func ParseTarget(text string) (Product, error) {
	kind, version, given := strings.Cut(text, ":")
	switch {
	case text == "brokerlab", text == topology.Broker, text == "":
		return Product{}, nil
	case kind == topology.Kafka && !given:
		return Product{Kafka: kafkahome.Default}, nil
	case kind == topology.Kafka && isPath(version):
		home, err := kafkahome.Open(version)
		if err != nil {
			return Product{}, &releaseError{target: text, cause: err}
		}
		return Product{Kafka: home.Version, Home: home.Folder}, nil
	case kind == topology.Kafka:
		release, err := kafkahome.ParseVersion(version)
		if err != nil {
			return Product{}, fmt.Errorf("invalid target %q: %w: %w", text, err, ErrTarget)
		}
		return Product{Kafka: release}, nil
	}
	return Product{}, fmt.Errorf("invalid target %q: %w", text, ErrTarget)
}

// isPath tells the path of a release from a version. A directory that is named like a version needs a slash, as in ./4.4.0.
func isPath(text string) bool {
	isArchive := strings.HasSuffix(text, ".tgz") || strings.HasSuffix(text, ".tar.gz")
	if isArchive || strings.Contains(text, "/") {
		return true
	}
	_, notVersion := kafkahome.ParseVersion(text)
	_, missing := os.Stat(text) //nolint:gosec // the user names the release
	return notVersion != nil && missing == nil
}

// releaseError is an [ErrTarget] for a path that holds no release. Its text leaves out the forms of a target, because the form was right.
type releaseError struct {
	target string
	cause  error
}

func (e *releaseError) Error() string { return fmt.Sprintf("invalid target %q: %v", e.target, e.cause) }

func (e *releaseError) Unwrap() []error { return []error{ErrTarget, e.cause} }

// Target is the product that specs run against. What cannot be read is brokerlab's own: whoever begins a run has looked. A release
// that was removed since then is still Apache Kafka, for which [Product.Find] fails.
func Target() Product {
	p, err := ParseTarget(os.Getenv(TargetVariable))
	if gone, ok := errors.AsType[*releaseError](err); ok {
		return Product{Kafka: kafkahome.Default, Home: strings.TrimPrefix(gone.target, topology.Kafka+":")}
	}
	return p
}

// IsKafka tells whether p is Apache Kafka.
func (p Product) IsKafka() bool { return p.Kafka != "" }

// String is p as [ParseTarget] reads it.
func (p Product) String() string {
	if p.Home != "" {
		return topology.Kafka + ":" + p.Home
	}
	return p.Name()
}

// Name is p in results, such as kafka:4.4.0. It does not depend on where the release is.
func (p Product) Name() string {
	if p.IsKafka() {
		return topology.Kafka + ":" + p.Kafka
	}
	return topology.Broker
}

// Title is what people call p.
func (p Product) Title() string {
	if p.IsKafka() {
		return "Apache Kafka " + p.Kafka
	}
	return "brokerlab's broker"
}

// Find tells whether p can be started here: Apache Kafka has to have been fetched, and needs Java.
func (p Product) Find() error {
	if !p.IsKafka() {
		return nil
	}
	_, err := p.release()
	switch {
	case errors.Is(err, kafkahome.ErrNotFetched):
		return fmt.Errorf("%w; for a release that you have, use kafka:DIR or kafka:FILE.tgz", err)
	case err != nil:
		return err
	}
	return kafkahome.CheckJava()
}

func (p Product) release() (kafkahome.Home, error) {
	if p.Home != "" {
		return kafkahome.At(p.Home)
	}
	return kafkahome.Find(p.Kafka)
}

// Node is a lab's node that runs p with these keys of server.properties. What a broker is told as metadata.version, Apache Kafka
// is formatted with.
func (p Product) Node(config map[string]topology.Text, listeners []string) topology.FileNode {
	if !p.IsKafka() {
		return topology.FileNode{Kind: topology.Broker, Config: config, Listeners: listeners}
	}
	const level = "metadata.version"
	n := topology.FileNode{Kind: topology.Kafka, Version: p.Kafka, Config: map[string]topology.Text{}, Listeners: listeners, Release: string(config[level])}
	if p.Home != "" {
		n.Version = "" // a node has one of the two
		n.Home = p.Home
	}
	for key, value := range config {
		if key != level && !strings.HasPrefix(key, "metrics.") {
			n.Config[key] = value
		}
	}
	return n
}

// Command is p as a process of this machine, outside of labs, told by a server.properties. Kafka's logging
// configuration is written beside that file.
func (p Product) Command(ctx context.Context, properties string) (*exec.Cmd, error) {
	var line []string
	if p.IsKafka() {
		home, err := p.release()
		if err != nil {
			return nil, err
		}
		dir := filepath.Dir(properties)
		if err := kafkahome.WriteLogging(dir); err != nil {
			return nil, err
		}
		options := []string{home.LoggingOption(dir), "-XX:+PerfDisableSharedMem"} // or the JVM leaves /tmp/hsperfdata_USER
		line = home.JavaWith(append(options, kafkahome.Options(os.Getenv)...), kafkahome.Server, properties)
	} else {
		binary, err := Binary(ctx)
		if err != nil {
			return nil, err
		}
		line = []string{binary, "broker", "--config", properties}
	}
	return exec.CommandContext(ctx, line[0], line[1:]...), nil //nolint:gosec // programs of our own choice
}

// Ability is a thing that some specs are about or look through, and that not every product has.
type Ability string

// What a product can lack.
const (
	Listing    Ability = "listing"     // requests that list connections (KIP-1329); [Stage.Connections] does not need them
	ConfigPush Ability = "config-push" // clients push their configurations (KIP-1324)
	MaxSSL     Ability = "max-ssl"     // max.ssl.connections (KIP-1015)
	Ranges     Ability = "ranges"      // hosts of ACLs that are ranges (KIP-1276)
	Metrics    Ability = "metrics"     // metrics over HTTP, with the reasons for which connections ended
	History    Ability = "history"     // connect times and closed connections
	ClientIDs  Ability = "client-ids"  // the client ID of each connection
	Faces      Ability = "faces"       // brokers before an engine that is somewhere else

	FetchSessions Ability = "fetch-sessions" // incremental Fetch requests (KIP-227)
)

// Specs with the label "kafka" are the few that CI asks of Apache Kafka with each change; every spec can be asked by hand.

// NoTarget is the label of specs that start no broker, such as those of the kernel counter alone. They prove nothing about Apache Kafka,
// so they are skipped against it.
const NoTarget = "no-target"

// needLabel begins the labels that [Needs] makes.
const needLabel = "needs:"

// Needs declares what specs cannot do without, in place of a label. Against a product that lacks it they are skipped, with the
// reason:
//
//	var _ = Describe("The list", Label("listing"), stage.Needs(stage.Listing), func() {
func Needs(needs ...Ability) Labels {
	labels := make(Labels, len(needs))
	for i, n := range needs {
		labels[i] = needLabel + string(n)
	}
	return labels
}

// Has tells whether the target has what need is about, for a spec that can check the same thing in another way. To leave a check
// out, use [Checks].
func Has(need Ability) bool { return Target().lacks(need) == "" }

// Checks is [Has] for a part of a spec. If the target lacks the ability, the report names that part as not checked.
func Checks(part string, need Ability) bool {
	why := Target().Lacks(Needs(need))
	if why != "" {
		report.Attach(report.Unchecked(part + ": " + why))
	}
	return why == ""
}

// Lacks is why specs with these labels cannot run against p; "" if they can.
func (p Product) Lacks(labels []string) string {
	if p.IsKafka() && slices.Contains(labels, NoTarget) {
		return "this spec starts no broker, so it does not test " + p.Title()
	}
	var whys []string
	for _, label := range labels {
		if need, ok := strings.CutPrefix(label, needLabel); ok {
			if why := p.lacks(Ability(need)); why != "" {
				whys = append(whys, why)
			}
		}
	}
	if len(whys) == 0 {
		return ""
	}
	return p.Title() + " has no " + strings.Join(whys, " and no ")
}

// lacks is what p has not that need is about; "" if it has it.
func (p Product) lacks(need Ability) string {
	if !p.IsKafka() && need != FetchSessions {
		return ""
	}
	switch need {
	case FetchSessions:
		if !p.IsKafka() {
			return "fetch sessions (KIP-227)"
		}
		return ""
	case Listing:
		return "request that lists connections (KIP-1329)"
	case History:
		return "record of connect times or closed connections"
	case ClientIDs:
		return "record of a connection's client ID"
	case ConfigPush:
		return "configuration push (KIP-1324)"
	case MaxSSL:
		return "max.ssl.connections (KIP-1015)"
	case Faces:
		return "shared-engine or proxy mode"
	case Metrics:
		return "HTTP metrics with close reasons"
	case Ranges:
		if kafkahome.Before(p.Kafka, 4, 4) {
			return "CIDR ranges in ACLs (KIP-1276, since 4.4)"
		}
		return ""
	}
	return fmt.Sprintf("%q (unknown feature)", string(need))
}

// SkipForTarget skips the spec that runs if the target lacks what it [Needs]. Runs of specs call it before each.
func SkipForTarget() {
	if why := Target().Lacks(CurrentSpecReport().Labels()); why != "" {
		skip(report.LackTarget, why)
	}
}

// need skips the spec unless p is installed.
func (p Product) need() {
	if err := p.Find(); err != nil {
		skip(report.LackTarget, missingDependency+err.Error())
	}
}

// startTime is what a start of Apache Kafka may take on a machine that is busy with other things.
const startTime = 2 * time.Minute

// Within is the time that a spec may take which takes that long against brokerlab's own broker: starts of Apache Kafka, of which a
// spec has few, are allowed for.
func Within(d time.Duration) time.Duration {
	if Target().IsKafka() {
		return 2*d + startTime
	}
	return d
}

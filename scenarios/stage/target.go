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

	"github.com/brokerlab/brokerlab/internal/base/selfstart"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// TargetVariable is the environment variable that selects the broker under test, in the syntax of [ParseTarget]. The
// runner sets it. The default is brokerlab's broker.
const TargetVariable = "BROKERLAB_TARGET"

// Product is a broker implementation that specs can run against: brokerlab's broker, which is the zero value, or a
// release of Apache Kafka.
type Product struct {
	// Kafka is the version of Apache Kafka, such as 4.4.0. It is empty for brokerlab's broker.
	Kafka string
	// Home is the absolute path of that release's directory. It is empty for a release that brokerlab has fetched.
	Home string
	// Implements lists the KIPs that this build of Apache Kafka has beyond its release. Set it with [Product.WithKIPs].
	Implements string
}

// ErrTarget is wrapped by the errors that [ParseTarget] returns for an invalid target.
var ErrTarget = errors.New("want brokerlab, kafka or kafka:VERSION, such as kafka:3.9, or a release as kafka:DIR or kafka:FILE.tgz")

// ParseTarget parses the name of a product, which has one of these forms:
//   - "brokerlab", "broker" or "": brokerlab's broker
//   - "kafka": the Apache Kafka release that brokerlab follows
//   - "kafka:VERSION": see [kafkahome.ParseVersion]
//   - "kafka:PATH": a release's directory, or an archive that [kafkahome.Open] unpacks
func ParseTarget(text string) (Product, error) {
	kind, version, hasVersion := strings.Cut(text, ":")
	switch {
	case text == "brokerlab", text == topology.Broker, text == "":
		return Product{}, nil
	case kind == topology.Kafka && !hasVersion:
		return Product{Kafka: kafkahome.Default}, nil
	case kind == topology.Kafka && isPath(version):
		testbinary.Watch(version)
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

// isPath reports whether text is the path of a release rather than a version. A directory that is named like a version
// needs a slash, as in ./4.4.0.
func isPath(text string) bool {
	isArchive := strings.HasSuffix(text, ".tgz") || strings.HasSuffix(text, ".tar.gz")
	if isArchive || strings.Contains(text, "/") {
		return true
	}
	_, parseErr := kafkahome.ParseVersion(text)
	_, statErr := os.Stat(text) //nolint:gosec // the user chooses this path on purpose
	return parseErr != nil && statErr == nil
}

// releaseError is an [ErrTarget] for a path that holds no release. Its message does not list the valid forms, because
// the syntax was correct.
type releaseError struct {
	target string
	cause  error
}

func (e *releaseError) Error() string { return fmt.Sprintf("invalid target %q: %v", e.target, e.cause) }

func (e *releaseError) Unwrap() []error { return []error{ErrTarget, e.cause} }

// Target returns the product that specs run against, as selected by [TargetVariable] and [ImplementsVariable]. An
// invalid value selects brokerlab's broker; the runner and [RunSuite] have validated it already. If the release has
// been removed since then, Target still returns Apache Kafka, and [Product.Find] fails for it.
func Target() Product {
	p, err := ParseTarget(os.Getenv(TargetVariable))
	if releaseErr, ok := errors.AsType[*releaseError](err); ok {
		p = Product{Kafka: kafkahome.Default, Home: strings.TrimPrefix(releaseErr.target, topology.Kafka+":")}
	}
	p, _ = p.WithKIPs(os.Getenv(ImplementsVariable))
	return p
}

// IsKafka reports whether p is Apache Kafka.
func (p Product) IsKafka() bool { return p.Kafka != "" }

// String returns p in the syntax of [ParseTarget].
func (p Product) String() string {
	if p.Home != "" {
		return topology.Kafka + ":" + p.Home
	}
	return p.Name()
}

// Name returns the name of p in results, such as kafka:4.4.0. It does not depend on the release's location.
func (p Product) Name() string {
	if p.IsKafka() {
		return topology.Kafka + ":" + p.Kafka
	}
	return topology.Broker
}

// Title returns the name of p for display, such as "Apache Kafka 4.4.0".
func (p Product) Title() string {
	if p.IsKafka() {
		return "Apache Kafka " + p.Kafka + p.kipsSuffix()
	}
	return "brokerlab's broker"
}

// Find returns an error if p cannot be started on this machine. Apache Kafka needs its release and Java.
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

// release returns the installed Apache Kafka release that p names.
func (p Product) release() (kafkahome.Home, error) {
	p.watchRelease()
	if p.Home != "" {
		return kafkahome.At(p.Home)
	}
	return kafkahome.Find(p.Kafka)
}

// Node returns the definition of a lab node that runs p with these listeners and server.properties keys. For Apache
// Kafka, metadata.version becomes the release that the storage is formatted with, and the keys that start with
// "metrics." are dropped.
func (p Product) Node(config map[string]topology.Text, listeners []string) topology.FileNode {
	if !p.IsKafka() {
		return topology.FileNode{Kind: topology.Broker, Config: config, Listeners: listeners}
	}
	const versionKey = "metadata.version"
	n := topology.FileNode{
		Kind:      topology.Kafka,
		Version:   p.Kafka,
		Config:    map[string]topology.Text{},
		Listeners: listeners,
		Release:   string(config[versionKey]),
	}
	if p.Home != "" {
		n.Version = "" // a node has either a version or a home
		n.Home = p.Home
	}
	for key, value := range config {
		if key != versionKey && !strings.HasPrefix(key, "metrics.") {
			n.Config[key] = value
		}
	}
	return n
}

// Command returns a command that runs p directly on this machine, outside any lab. properties is the path of its
// server.properties. For Apache Kafka, a logging configuration is written next to that file.
func (p Product) Command(ctx context.Context, properties string) (*exec.Cmd, error) {
	var args []string
	if p.IsKafka() {
		home, err := p.release()
		if err != nil {
			return nil, err
		}
		dir := filepath.Dir(properties)
		if err := kafkahome.WriteLogging(dir); err != nil {
			return nil, err
		}
		// Without PerfDisableSharedMem, the JVM leaves /tmp/hsperfdata_USER behind.
		options := []string{home.LoggingOption(dir), "-XX:+PerfDisableSharedMem"}
		args = home.JavaWith(append(options, kafkahome.Options(os.Getenv)...), kafkahome.Server, properties)
	} else {
		binary, err := Binary(ctx)
		if err != nil {
			return nil, err
		}
		args = []string{binary, "broker", "--properties", properties}
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the program is brokerlab or Java
	cmd.Env = append(cmd.Environ(), selfstart.Mark(args))
	return cmd, nil
}

// Ability is a broker feature that not every [Product] has. Specs that test or use one declare it with [Needs].
type Ability string

// The features that a product may lack.
const (
	// Listing is the support for requests that list connections (KIP-1329). [Stage.Connections] works without it.
	Listing    Ability = "listing"
	ConfigPush Ability = "config-push" // configuration push by clients (KIP-1324)
	MaxSSL     Ability = "max-ssl"     // max.ssl.connections (KIP-1015)
	Ranges     Ability = "ranges"      // CIDR ranges as the hosts of ACLs (KIP-1276)
	Metrics    Ability = "metrics"     // metrics over HTTP, including the reasons why connections closed
	History    Ability = "history"     // connect times and closed connections
	ClientIDs  Ability = "client-ids"  // the client ID of each connection
	Faces      Ability = "faces"       // brokers in front of a shared engine or of Apache Kafka

	FetchSessions Ability = "fetch-sessions" // incremental Fetch requests (KIP-227)
)

// Specs with the label "kafka" are the few that `make test-long` also runs against Apache Kafka. Any other spec can be
// run against it by setting the target.

// NoTarget is the label of specs that start no broker, such as those of the kernel counter alone. They prove nothing
// about Apache Kafka, so they are skipped against it.
const NoTarget = "no-target"

// needLabelPrefix is the prefix of the labels that [Needs] returns.
const needLabelPrefix = "needs:"

// Needs returns Ginkgo labels that declare the features which a spec or container requires. If the target lacks one,
// the specs are skipped with that reason:
//
//	var _ = Describe("The list", Label("listing"), stage.Needs(stage.Listing), func() {
func Needs(needs ...Ability) Labels {
	labels := make(Labels, len(needs))
	for i, n := range needs {
		labels[i] = needLabelPrefix + string(n)
	}
	return labels
}

// Has reports whether the target has a feature. Use it in a spec that can check the same thing in another way. To omit
// a check, use [Checks].
func Has(need Ability) bool { return Target().missingFeature(need) == "" }

// Checks is like [Has], for a part of a spec that is omitted without the feature. The part parameter describes that
// part. If Checks returns false, the report lists the description as not checked.
func Checks(part string, need Ability) bool {
	reason := Target().Lacks(Needs(need))
	if reason != "" {
		report.Attach(report.Unchecked(part + ": " + reason))
	}
	return reason == ""
}

// Lacks returns the reason why specs with these labels cannot run against p, or "" if they can.
func (p Product) Lacks(labels []string) string {
	if p.IsKafka() && slices.Contains(labels, NoTarget) {
		return "this spec starts no broker, so it does not test " + p.Title()
	}
	var missing []string
	for _, label := range labels {
		if need, ok := strings.CutPrefix(label, needLabelPrefix); ok {
			if reason := p.missingFeature(Ability(need)); reason != "" {
				missing = append(missing, reason)
			}
		}
	}
	if len(missing) > 0 {
		return p.Title() + " has no " + strings.Join(missing, " and no ")
	}
	for _, label := range p.kips().Labels() {
		if slices.Contains(labels, kip.Beyond(label)) {
			return "this spec needs brokerlab's own tools, or details that " + strings.ToUpper(label) + " leaves open"
		}
	}
	return ""
}

// missingFeature returns a description of the feature if p lacks it, and "" if p has it.
func (p Product) missingFeature(need Ability) string {
	if !p.IsKafka() && need != FetchSessions {
		return ""
	}
	kips := map[Ability]string{Listing: kip.Listing, MaxSSL: kip.TLSLimit, Ranges: kip.CIDRACLs}
	if p.kips().Has(kips[need]) {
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

// SkipForTarget skips the current spec if the target lacks a feature that the spec [Needs], or if the spec is labelled
// [NoTarget] and the target is Apache Kafka. [RunSuite] and the runner call it before each spec.
func SkipForTarget() {
	if reason := Target().Lacks(CurrentSpecReport().Labels()); reason != "" {
		skip(report.LackTarget, reason)
	}
}

// skipIfMissing skips the spec unless p is installed.
func (p Product) skipIfMissing() {
	if err := p.Find(); err != nil {
		skip(report.LackTarget, missingDependency+err.Error())
	}
}

// kafkaStartAllowance is the time that Apache Kafka may take to start on a busy machine.
const kafkaStartAllowance = 2 * time.Minute

// Within adapts a spec's timeout to the target. d is the timeout against brokerlab's broker. Against Apache Kafka,
// Within doubles it and adds two minutes for Kafka to start.
func Within(d time.Duration) time.Duration {
	if Target().IsKafka() {
		return 2*d + kafkaStartAllowance
	}
	return d
}

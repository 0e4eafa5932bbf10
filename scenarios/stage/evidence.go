package stage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/internal/spec/failure"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Environment variables that control what is saved when a spec fails. The runner sets them.
const (
	// ReportVariable names the report directory. The evidence of each failed spec is saved in a directory below it.
	ReportVariable = "BROKERLAB_REPORT_DIR"
	// KeepVariable, if not empty, leaves the lab of a failed spec running.
	KeepVariable = "BROKERLAB_KEEP"
	// CaptureVariable, if not empty, captures the broker's packets and saves the capture if the spec fails.
	CaptureVariable = "BROKERLAB_PCAP"
)

// failedDir is the subdirectory of the report that holds the evidence of failed specs.
const failedDir = "failed"

// evidenceTimeout limits how long a failed spec waits for one broker's connection list and kernel counts.
const evidenceTimeout = 10 * time.Second

// Names of the evidence files that are saved for a failed spec.
const (
	specFile        = "spec.txt"
	logFile         = "broker.log"
	propertiesFile  = "server.properties"
	connectionsFile = "connections.json" // DescribeConnections or Apache Kafka's list, with admin connections
	kernelFile      = "kernel.json"      // the DescribeKernel response
	socketsFile     = "sockets.txt"      // the socket table, which is readable even if the broker hangs
	clientsFile     = "clients.json"     // the fleets' client records
	packetsFile     = "broker.pcap"
	missingFile     = "missing.txt" // errors for the files that could not be saved
)

// saveEvidence saves logs, connection lists and other state of a failed spec below the report directory. It does
// nothing if the spec has not failed or [ReportVariable] is not set. It is registered as a clean-up in several places,
// so that it runs before any fleet is closed. Only the first call after the failure saves anything.
func (s *Stage) saveEvidence() {
	if !CurrentSpecReport().Failed() || os.Getenv(ReportVariable) == "" {
		return
	}
	s.evidenceOnce.Do(func() {
		relativeDir := filepath.Join(failedDir, evidenceDirName(CurrentSpecReport().FullText(), s.lab.Name()))
		err := s.writeEvidence(filepath.Join(os.Getenv(ReportVariable), relativeDir))
		if err != nil {
			GinkgoWriter.Printf("save the evidence: %v\n", err)
		}
		s.evidenceDir = relativeDir
	})
}

// evidenceDirName builds a safe directory name from a spec's text and the name of its lab. The lab's name keeps
// repetitions of a spec apart.
func evidenceDirName(text, lab string) string {
	const maxLength = 60
	separators := regexp.MustCompile(`[^a-z0-9]+`)
	name := separators.ReplaceAllString(strings.ToLower(text), "-")
	name = strings.Trim(name, "-")
	if len(name) > maxLength {
		name = strings.TrimRight(name[:maxLength], "-")
	}
	return name + "-" + lab
}

// writeEvidence writes the evidence files into dir. If a file cannot be collected or written, it continues with the
// others. It lists those errors in missingFile, and also returns them.
func (s *Stage) writeEvidence(dir string) error {
	if err := outfile.MkdirAll(dir); err != nil {
		return fmt.Errorf("create the evidence directory: %w", err)
	}
	var missing []error
	write := func(name string, text []byte, err error) {
		if err == nil {
			err = outfile.Write(filepath.Join(dir, name), text, 0o644)
		}
		if err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", name, err))
		}
	}
	writeJSON := func(name string, v any, err error) {
		if err != nil {
			write(name, nil, err)
			return
		}
		text, err := json.MarshalIndent(v, "", "  ")
		write(name, append(text, '\n'), err)
	}
	spec := CurrentSpecReport()
	summary := fmt.Sprintf("%s\n%s\n\n%s\n", spec.FullText(), spec.Failure.Location, failure.Describe(&spec))
	write(specFile, []byte(report.Clean(summary)), nil)
	s.mu.Lock()
	var clients []fleet.Record
	for _, f := range s.fleets {
		clients = append(clients, f.Records()...)
	}
	s.mu.Unlock()
	writeJSON(clientsFile, clients, nil)
	for _, b := range s.brokers {
		b.writeBrokerEvidence(write, writeJSON)
	}
	for _, n := range s.lab.Nodes() { // a cluster's shared engine, or the Kafka nodes behind its proxy brokers
		if n.Kind == topology.Engine || s.lab.Topology().Behind(&n.Node) {
			text, err := n.LogForReport()
			write(n.Name+".log", []byte(text), err)
		}
	}
	if s.capture != nil {
		text, err := s.capture.stop()
		write(packetsFile, text, err)
	}
	if len(missing) > 0 {
		errorList := errors.Join(missing...).Error() + "\n"
		write(missingFile, []byte(report.Clean(errorList)), nil)
	}
	return errors.Join(missing...)
}

// writeBrokerEvidence writes the evidence files of one broker. In a cluster, the file names start with the broker's
// name. write and writeJSON save a file, or record their err argument if the content could not be collected.
func (s *Stage) writeBrokerEvidence(
	write func(fileName string, text []byte, err error), writeJSON func(fileName string, v any, err error),
) {
	fileName := func(file string) string { return file }
	if len(s.brokers) > 1 {
		fileName = func(file string) string { return s.node.Name + "-" + file }
	}
	text, err := s.socketTable()
	write(fileName(socketsFile), text, err)
	if s.admin != nil {
		ctx, cancel := context.WithTimeout(context.Background(), evidenceTimeout)
		if s.kafkaObserver != nil {
			rows, listErr := s.listAcceptedByKafka(ctx, admin.DescribeFilter{})
			writeJSON(fileName(connectionsFile), rows, listErr)
		} else {
			rows, listErr := s.admin.DescribeConnections(ctx, admin.DescribeFilter{Nodes: s.nodeFilter()})
			writeJSON(fileName(connectionsFile), rows, listErr)
		}
		kernelCounts, kernelErr := s.describeKernel(ctx, admin.KernelFilter{Sources: true})
		writeJSON(fileName(kernelFile), kernelCounts, kernelErr)
		cancel()
	}
	log, err := s.node.LogForReport()
	write(fileName(logFile), []byte(log), err)
	text, err = withoutSecrets(filepath.Join(filepath.Dir(s.node.LogPath()), propertiesFile))
	write(fileName(propertiesFile), text, err)
}

// withoutSecrets returns the content of a properties file with its passwords, keys and JAAS entries hidden, because the
// report's files are world-readable.
func withoutSecrets(path string) ([]byte, error) {
	file, err := javaprops.Load(path)
	if err != nil {
		return nil, err
	}
	properties := file.Map()
	for key, value := range properties {
		properties[key] = configset.Config{Key: key, Value: value}.Shown().Value
		if !javaprops.Printable(key) { // it may be a line of a PEM key
			delete(properties, key)
		}
	}
	return javaprops.Format(properties), nil
}

// socketTable formats the TCP sockets of the broker's listeners as a table, with one socket per line.
func (s *Stage) socketTable() ([]byte, error) {
	states := sockdiag.Connected() | sockdiag.Set(sockdiag.Listen, sockdiag.SynRecv, sockdiag.TimeWait)
	var b strings.Builder
	var errs []error
	fmt.Fprintln(&b, "LISTENER STATE LOCAL REMOTE QUEUE BACKLOG DROPS IN OUT")
	for _, l := range s.node.AllListeners() {
		sockets, err := s.sockets(l.Port, states)
		errs = append(errs, err)
		for i := range sockets {
			socket := &sockets[i]
			fmt.Fprintln(&b, l.Name, socket.State, socket.Local, socket.Remote, socket.Queue, socket.Backlog,
				socket.Drops, socket.BytesIn, socket.BytesOut)
		}
	}
	return []byte(b.String()), errors.Join(errs...)
}

// keepLabIfFailed leaves the lab of a failed spec running if [KeepVariable] is set, and marks the lab so that [Sweep]
// spares it. It reports whether the lab was kept.
func (s *Stage) keepLabIfFailed() bool {
	if !CurrentSpecReport().Failed() || os.Getenv(KeepVariable) == "" {
		return false
	}
	if err := s.lab.Keep(); err != nil {
		GinkgoWriter.Printf("keep the lab: %v\n", err)
		return false
	}
	if err := s.lab.Close(); err != nil {
		GinkgoWriter.Printf("release the lab: %v\n", err)
	}
	s.labKept = true
	return true
}

// missingDependency begins the message of a spec that is skipped because Kafka, Java or a client library is not
// installed.
const missingDependency = "missing dependency: "

// Without skips the spec because a client library is not installed on this machine. reason is shown in the report.
func Without(client string, reason error) {
	GinkgoHelper()
	skip(report.LackClient, fmt.Sprintf("%sclient library %s: %v", missingDependency, client, reason))
}

// skip skips the spec, and records in the report which kind of prerequisite is missing.
func skip(lack report.Lack, reason string) {
	GinkgoHelper()
	report.Attach(lack)
	Skip(reason)
}

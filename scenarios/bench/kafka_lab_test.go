package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
)

// BenchmarkKafkaLab times commands that start Apache Kafka, in turn without and with Java's ahead-of-time cache. It begins with a
// copy of the release in which no lab has run.
func BenchmarkKafkaLab(b *testing.B) {
	testenv.NeedRoot(b)
	binary, dir, release := testenv.Binary(b), b.TempDir(), testkafka.Need(b, "4.4.0")
	if err := os.CopyFS(filepath.Join(dir, "4.4.0", "libs"), os.DirFS(filepath.Join(release.Folder, "libs"))); err != nil {
		b.Fatal(err)
	}
	const uncached, cached = "-Xshare:auto", ""
	seconds := func(kafkaOptions string, args ...string) float64 {
		cmd := exec.Command(binary, args...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "BROKERLAB_KAFKA_DIR="+dir, "KAFKA_OPTS="+kafkaOptions)
		began := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v: %v\n%s", args, err, out)
		}
		return time.Since(began).Seconds()
	}
	const member = "{kind: kafka, cluster: three}"
	lab := fmt.Sprint("kafka-start-", os.Getpid())
	for name, text := range map[string]string{
		"broker.properties": "listeners=SSL://kafka1.example.com:9093\ninter.broker.listener.name=SSL\n" +
			"ssl.keystore.location=/etc/kafka/kafka1.jks\nmax.connections=100\n",
		"one.yaml":   "name: " + lab + "\nnodes: {a: {kind: kafka}}\n",
		"three.yaml": "name: " + lab + "\nnodes: {a: " + member + ", b: " + member + ", c: " + member + "}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	seconds(cached, "lab", "init", "--properties", "broker.properties", "-o", "gate.yaml")
	timed := func(name, kafkaOptions string) float64 {
		if name == "gate" {
			return seconds(kafkaOptions, "run", "gate.yaml", "--target", "kafka")
		}
		took := seconds(kafkaOptions, "lab", "up", name+".yaml")
		seconds(kafkaOptions, "lab", "down", lab)
		return took
	}
	timed("gate", cached)
	report(b, "training", timed("gate", cached), "s")
	for range fullOrShort(5, 1) {
		for _, name := range fullOrShort([]string{"gate", "one", "three"}, []string{"one"}) {
			without, with := timed(name, uncached), timed(name, cached)
			report(b, name+"/uncached", without, "s")
			report(b, name+"/cached", with, "s")
			report(b, name+"/cached", with/without, "ratio")
		}
	}
}

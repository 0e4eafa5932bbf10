package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// manifest has the fields of a Kubernetes resource that decide how its container runs.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas int
		Template struct {
			Spec struct {
				Containers []podContainer
				Volumes    []podVolume
			}
		}
	}
}

type podContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			SecretKeyRef struct{ Name, Key string } `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	StartupProbe struct{ Exec struct{ Command []string } } `yaml:"startupProbe"`
	VolumeMounts []struct {
		Name      string
		MountPath string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

type podVolume struct {
	Name   string
	Secret struct {
		SecretName string `yaml:"secretName"`
	}
	Projected struct {
		Sources []struct {
			ConfigMap struct{ Name string } `yaml:"configMap"`
			Secret    struct {
				Name  string
				Items []struct{ Key, Path string }
			}
		}
	}
}

// podCluster does a kubelet's work with podman. Each pod has a network namespace on one bridge.
type podCluster struct {
	*testing.T

	image     image
	workloads map[string]*manifest
	data      map[string]map[string]string // of Secrets and ConfigMaps
	pods      int
}

const serviceAddress = "10.87.0.200"

func newPodCluster(t *testing.T) *podCluster {
	t.Helper()
	c := &podCluster{T: t, image: buildImage(t, "pods"), workloads: map[string]*manifest{}, data: map[string]map[string]string{}}
	files, err := filepath.Glob("../examples/kubernetes/*.yml")
	harness.Must(t, err)
	for _, file := range files {
		for decoder := yaml.NewDecoder(strings.NewReader(harness.ReadFile(t, file))); ; {
			m := &manifest{}
			err := decoder.Decode(m)
			if errors.Is(err, io.EOF) {
				break
			}
			harness.Must(t, err)
			if m.Kind == "ConfigMap" {
				c.data[m.Metadata.Name] = m.Data
			} else if m.Kind != "Service" {
				c.workloads[m.Metadata.Name] = m
			}
		}
	}
	c.addNamespace(podName(0))
	c.ip(podName(0), "link add br0 up type bridge")
	return c
}

func podName(pod int) string { return fmt.Sprintf("e2e-pod-%d-%d", os.Getpid(), pod) }

func (c *podCluster) addNamespace(name string) {
	harness.MustRun(c.T, "", "ip", "netns", "add", name)
	c.Cleanup(func() { harness.MustRun(c.T, "", "ip", "netns", "delete", name) })
}

func (c *podCluster) ip(namespace, command string) {
	harness.MustRun(c.T, "", "ip", append([]string{"-n", namespace}, strings.Fields(command)...)...)
}

// startPod returns the name of a new pod and of its namespace. Its address ends with its number.
func (c *podCluster) startPod(options, args []string) string {
	c.pods++
	name := podName(c.pods)
	c.addNamespace(name)
	c.ip(podName(0), fmt.Sprintf("link add pod%d up master br0 type veth peer name eth0 netns %s", c.pods, name))
	c.ip(name, fmt.Sprintf("address add 10.87.0.%d/24 dev eth0", c.pods))
	c.ip(name, "link set eth0 up")
	c.ip(name, "link set lo up")
	options = slices.Concat(options, strings.Fields(locked+"--security-opt no-new-privileges --detach --name "+name),
		[]string{"--network", "ns:/run/netns/" + name, "--add-host", "fleet-broker:" + serviceAddress})
	harness.MustRun(c.T, "", "podman", c.image.runArguments(c.T, options, args)...)
	c.Cleanup(func() {
		if c.Failed() {
			c.Logf("%v: %+v", args, harness.Run(c.T, "", "podman", "logs", "--tail", "30", name))
		}
		harness.MustRun(c.T, "", "podman", podman("rm", "--force", "--time", "0", name)...)
	})
	return name
}

// start runs a pod of a workload, with more arguments.
func (c *podCluster) start(workload string, more ...string) string {
	spec := c.workloads[workload].Spec.Template.Spec
	container := spec.Containers[0]
	args := slices.Concat(container.Args, more)
	var options []string
	for _, v := range container.Env {
		value := v.Value + c.data[v.ValueFrom.SecretKeyRef.Name][v.ValueFrom.SecretKeyRef.Key]
		options = append(options, "--env", v.Name+"="+value)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$("+v.Name+")", value)
		}
	}
	for _, mount := range container.VolumeMounts {
		i := slices.IndexFunc(spec.Volumes, func(v podVolume) bool { return v.Name == mount.Name })
		options = append(options, "--volume", c.writeVolume(spec.Volumes[i])+":"+mount.MountPath+":ro")
	}
	return c.startPod(options, args)
}

func (c *podCluster) writeVolume(v podVolume) string {
	files := map[string]string{}
	maps.Copy(files, c.data[v.Secret.SecretName])
	for _, source := range v.Projected.Sources {
		maps.Copy(files, c.data[source.ConfigMap.Name])
		for _, item := range source.Secret.Items {
			files[item.Path] = c.data[source.Secret.Name][item.Key]
		}
	}
	dir := sharedDirectory(c.T)
	for name, text := range files {
		harness.Must(c.T, os.Chmod(harness.WriteFile(c.T, dir, name, text), 0o644))
	}
	return dir
}

func (c *podCluster) exec(pod string, command ...string) harness.Result {
	return harness.Run(c.T, "", "podman", append(podman("exec", pod), command...)...)
}

// fleetSecret makes the Secret of the workers' topic as the manual does.
func fleetSecret(t *testing.T) map[string]string {
	t.Helper()
	dir := t.TempDir()
	harness.MustRun(t, "", "openssl", strings.Fields("req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=fleet-broker "+
		"-addext subjectAltName=DNS:fleet-broker -keyout "+dir+"/tls.key -out "+dir+"/tls.crt")...)
	return map[string]string{
		"password": strings.TrimSpace(harness.MustRun(t, "", "openssl", "rand", "-hex", "24")),
		"tls.key":  harness.ReadFile(t, dir+"/tls.key"),
		"tls.crt":  harness.ReadFile(t, dir+"/tls.crt"),
	}
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestTheManifestsFindALimitFromTwoWorkersWhateverStartsFirst(t *testing.T) {
	harness.NeedIdleMachine(t)
	c := newPodCluster(t)
	const login = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	c.startPod([]string{
		"--env", "KAFKA_LISTENERS=CLIENTS://10.87.0.1:9092", "--env", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CLIENTS:SASL_PLAINTEXT",
		"--env", "KAFKA_INTER_BROKER_LISTENER_NAME=CLIENTS", "--env", "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN",
		"--env", "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", "--env", "KAFKA_MAX_CONNECTIONS=600",
		"--env", "KAFKA_LISTENER_NAME_CLIENTS_PLAIN_SASL_JAAS_CONFIG=" + login + `user_till="s3cret";`,
	}, []string{"broker", "--from-env"})
	c.data["target"] = map[string]string{
		"bootstrap-server": "10.87.0.1:9092",
		"client.properties": "bootstrap.servers=10.87.0.1:9092\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			"sasl.jaas.config=" + login + `username="till" password="s3cret";`,
	}
	c.data["fleet"] = fleetSecret(t)

	job := c.start("bench-connections", "--format=json")
	worker := c.start("fleet-worker")
	broker := c.start("fleet-broker")
	probe := c.workloads["fleet-broker"].Spec.Template.Spec.Containers[0].StartupProbe.Exec.Command
	kit.Eventually(t, "the broker's startup probe passes", func() bool { return c.exec(broker, probe...).Code == 0 })
	c.ip(broker, "address add "+serviceAddress+"/24 dev eth0")
	kit.Eventually(t, "the first worker has joined", func() bool {
		return strings.Contains(harness.Run(t, "", "podman", "logs", job).Stderr, "1 of 2")
	})
	for range c.workloads["fleet-worker"].Spec.Replicas - 1 {
		c.start("fleet-worker")
	}

	status := strings.TrimSpace(harness.MustRun(t, "", "podman", podman("wait", job)...))
	var r harness.WorkerRun
	harness.Must(t, json.Unmarshal([]byte(harness.MustRun(t, "", "podman", "logs", job)), &r))
	if status != "0" || r.Verdict.Limit.Name != "max.connections" || r.Verdict.Connections != 600 || r.Load.Processes != 2 {
		t.Errorf("the Job = exit %s, %+v, want max.connections at 600 from two workers", status, r)
	}

	show := []string{"brokerlab", "configs", "--describe", "--topic", "fleet", "--bootstrap-server", "fleet-broker:9093", "--command-config"}
	c.exec(worker, append(show, "/etc/fleet/client.properties")...).Expect(t, 0)
	if got := c.exec(worker, "brokerlab", "acls", "--list", "--bootstrap-server", "fleet-broker:9093", "--command-config",
		"/etc/fleet/client.properties"); got.Code == 0 || !strings.Contains(got.Stdout, "ClusterAuthorizationException") {
		t.Errorf("acls --list as the workers' user = %+v, want a denial", got)
	}
	trusting := "ssl.truststore.type=PEM\nssl.truststore.location=/etc/fleet/tls.crt\n"
	for cause, properties := range map[string]string{
		"no_sasl_handshake": trusting + "security.protocol=SSL\n",
		"wrong_password": trusting + "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="fleet" password="guess";`,
	} {
		harness.Run(t, properties, "podman", slices.Concat(podman("exec", "--interactive", worker), show, []string{"/dev/stdin"})...).Expect(t, 1)
		kit.Eventually(t, "the broker logs the cause "+cause, func() bool {
			return strings.Contains(harness.Run(t, "", "podman", "logs", broker).Stderr, "cause="+cause)
		})
	}
	c.exec(worker, "brokerlab", "cluster", "show", "--bootstrap-server", "fleet-broker:9092").Expect(t, 1)
}

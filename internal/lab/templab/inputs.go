package templab

import (
	"cmp"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Inputs are the files and environment variables that the processes of a lab depend on. `go test` sees only those of
// the test process, so a test must name these to it. A file may be missing and a variable unset: then their appearance
// is a change.
type Inputs struct {
	Files     []string `json:"files"`
	Variables []string `json:"variables"`
}

// alwaysChanged is a path that is another file for each go command. It stands for inputs that cannot be known.
const alwaysChanged = "/proc/self"

var (
	// absolutePath captures a path in a config value or a JVM option, such as keyTab="/etc/a" or -Dconfig=file:///etc/b.
	absolutePath = regexp.MustCompile(`(?:^|[\s,=:"'@]|file://)(/[^/\s,;=:"'}][^\s,;=:"'}]*)`)
	// providerReference captures the path and the key of a config provider's ${provider:[path:]key}.
	providerReference = regexp.MustCompile(`\$\{[^}:]*:(?:([^}:]*):)?([^}]*)\}`)
)

// InputsOf returns the inputs of a lab. Call it before netlab.Localize, which drops the values whose file or variable
// is missing.
func InputsOf(lab *topology.Lab) Inputs {
	in := Inputs{Files: slices.Clone(lab.Files)}
	for i := range lab.Nodes {
		in.addNode(&lab.Nodes[i])
	}
	if lab.ACLFile != "" { // it may be a directory
		_ = filepath.WalkDir(lab.ACLFile, func(path string, _ fs.DirEntry, _ error) error { // the lab reports an error
			in.Files = append(in.Files, path)
			return nil
		})
	}
	slices.Sort(in.Files)
	slices.Sort(in.Variables)
	return Inputs{Files: slices.Compact(in.Files), Variables: slices.Compact(in.Variables)}
}

func (in *Inputs) addNode(n *topology.Node) {
	if n.Kind == topology.Exec { // its program may read anything
		in.Files = append(in.Files, alwaysChanged)
		return
	}
	getenv := func(name string) string {
		in.Variables = append(in.Variables, name)
		return cmp.Or(n.Env[name], os.Getenv(name))
	}
	in.Variables = append(in.Variables,
		"BROKERLAB_KERNEL_OFF", "GOGC", "GOMAXPROCS", "GOMEMLIMIT", // brokerlab's processes
		kafkahome.Variable, "XDG_CACHE_HOME", "HOME", "SUDO_USER", "SUDO_HOME", // the directory of Kafka's releases
		"PATH",
	)
	options := kafkahome.Options(getenv) // brokerlab's broker reads the JAAS file of KAFKA_OPTS too
	options = append(options, getenv("JAVA_TOOL_OPTIONS"), getenv("JDK_JAVA_OPTIONS"), getenv("_JAVA_OPTIONS"))
	in.addPaths(strings.Join(options, " "))
	java := kafkahome.Program("java", getenv)
	if n.Kind == topology.Kafka {
		in.addKafka(n, java)
	}
	for _, value := range n.Config {
		in.addPaths(value)
		in.addProviderSources(value, getenv)
	}
}

// addKafka adds a node's Java and the jars of its release.
func (in *Inputs) addKafka(n *topology.Node, java string) {
	if path, err := exec.LookPath(java); err == nil {
		java = path
	}
	home := n.Home
	if home == "" {
		releases, _ := kafkahome.Dir() // without it, the node does not start
		home = filepath.Join(releases, n.Version)
	}
	libs := filepath.Join(home, "libs")
	in.Files = append(in.Files, java, libs)
	jars, _ := os.ReadDir(libs) // a release may be missing
	for _, jar := range jars {
		in.Files = append(in.Files, filepath.Join(libs, jar.Name()))
	}
}

// addPaths adds the absolute paths in a text. A relative path starts in a node's own directory, which is new.
func (in *Inputs) addPaths(text string) {
	if filepath.IsAbs(text) { // a whole value may have spaces
		in.Files = append(in.Files, text)
	}
	for _, match := range absolutePath.FindAllStringSubmatch(text, -1) {
		in.Files = append(in.Files, match[1])
	}
}

// addProviderSources adds what the config providers of a value read, and the paths that they may return.
func (in *Inputs) addProviderSources(value string, getenv func(string) string) {
	for _, match := range providerReference.FindAllStringSubmatch(value, -1) {
		path, key := match[1], match[2]
		if path == "" {
			in.addPaths(getenv(key))
			continue
		}
		for _, file := range []string{path, filepath.Join(path, key)} { // a file provider's, and a directory provider's
			in.Files = append(in.Files, file)
			content, _ := javaprops.ReadFile(file) // at most one of them is a file
			in.addPaths(string(content))
		}
	}
}

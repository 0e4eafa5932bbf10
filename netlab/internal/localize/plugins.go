package localize

import (
	"archive/zip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

const (
	authorizerKey = "authorizer.class.name"
	providersKey  = "config.providers"

	useOwnKafka = "to test it, use --target kafka:DIR with its jar in DIR/libs"
)

// replacePlugins removes the classes that the node cannot load, and the settings that only such classes read.
func (n *node) replacePlugins() {
	n.replaceAuthorizer()
	for _, key := range n.fileKeys(keyclass.Plugins) {
		n.filterList(key, keyclass.Plugins, func(name string) bool {
			isBuiltIn := !strings.Contains(name, ".") // as the assignor "range" is
			return isBuiltIn || n.hasClass(name)
		})
	}
	for _, key := range n.fileKeys(keyclass.AccessPlugins) {
		classes := kafkaconfig.SplitList(n.Config[key])
		if !isDefault(key, n.Config[key]) && slices.ContainsFunc(classes, n.cannotLoad) {
			n.drop(key)
			n.leaveUnchecked(key, keyclass.AccessPlugins, "left out, because the lab lacks the class; "+useOwnKafka)
		}
	}
	if n.mayHaveVendorCode() {
		return
	}
	for _, key := range n.fileKeys(keyclass.VendorSettings) {
		if !isDefault(key, n.Config[key]) {
			n.drop(key)
		}
	}
}

func (n *node) replaceAuthorizer() {
	class := n.Config[authorizerKey]
	switch {
	case !n.IsFromFile(authorizerKey), providerReference.MatchString(class):
	case class == "", class == serverconfig.StandardAuthorizer:
	case serverconfig.IsZooKeeperAuthorizer(class):
		n.replace(authorizerKey, serverconfig.StandardAuthorizer, keyclass.ZooKeeper)
	case class == "brokerlab": // an alias
		n.Config[authorizerKey] = serverconfig.StandardAuthorizer
	case n.cannotLoad(class):
		n.replace(authorizerKey, serverconfig.StandardAuthorizer, keyclass.AccessPlugins)
		n.leaveUnchecked(authorizerKey, keyclass.AccessPlugins,
			"Kafka's StandardAuthorizer decides, because the lab lacks the class; "+useOwnKafka)
	}
}

func isDefault(key, value string) bool {
	c, _ := kafkaconfig.Resolve(key)
	return c.Default != nil && *c.Default == value
}

// mayHaveVendorCode reports whether the node is the user's own build of Kafka, or has a plugin that is not Apache's.
func (n *node) mayHaveVendorCode() bool {
	isVendors := func(class string) bool { return strings.Contains(class, ".") && !isApacheClass(class) }
	for key, value := range n.Config {
		subject := keyclass.Of(key)
		namesClasses := subject == keyclass.Plugins || subject == keyclass.AccessPlugins || key == authorizerKey
		if namesClasses && slices.ContainsFunc(kafkaconfig.SplitList(value), isVendors) {
			return n.isKafka()
		}
	}
	return n.Home != ""
}

func isApacheClass(class string) bool {
	return strings.HasPrefix(class, "org.apache.kafka.") || strings.HasPrefix(class, "kafka.")
}

// cannotLoad reports whether the node would fail on a class. brokerlab's broker loads none.
func (n *node) cannotLoad(class string) bool { return !n.isKafka() || !n.hasClass(class) }

// hasClass reports whether the jars of the node's Kafka have a class. For a release that is not downloaded yet, and
// for brokerlab's broker, the class's package decides.
func (n *node) hasClass(class string) bool {
	if !n.isKafka() {
		return isApacheClass(class)
	}
	home, err := n.findKafka(n.Node)
	if err != nil {
		return isApacheClass(class)
	}
	libs := filepath.Join(home.Folder, "libs")
	jars, _ := os.ReadDir(libs) // Kafka reports this when it starts
	entry := strings.ReplaceAll(class, ".", "/") + ".class"
	return slices.ContainsFunc(jars, func(jar os.DirEntry) bool { return jarHas(filepath.Join(libs, jar.Name()), entry) })
}

func jarHas(path, entry string) bool {
	jar, err := zip.OpenReader(path)
	if err != nil {
		return false
	}
	defer jar.Close() //nolint:errcheck // the file is only read
	return slices.ContainsFunc(jar.File, func(f *zip.File) bool { return f.Name == entry })
}

// replaceProviders removes the config providers whose classes the node lacks.
func (n *node) replaceProviders() {
	for _, name := range kafkaconfig.SplitList(n.Config[providersKey]) {
		prefix := providersKey + "." + name + "."
		if !n.IsFromFile(prefix+"class") || n.hasClass(n.Config[prefix+"class"]) {
			continue
		}
		for _, key := range n.fileKeys(keyclass.Providers) {
			if strings.HasPrefix(key, prefix) {
				n.drop(key)
			}
		}
		if !n.isOverridden(providersKey) {
			n.filterList(providersKey, keyclass.Providers, func(other string) bool { return other != name })
		}
	}
}

// providerReference matches ${provider:[path:]key}, and the ${...} that stands for what a file does not reveal.
var providerReference = regexp.MustCompile(`\$\{([^}:]*):?([^}:]*)[^}]*\}`)

// resolves reports whether the broker will have the whole value of a key on this machine.
func (n *node) resolves(key string) bool {
	return !slices.ContainsFunc(providerReference.FindAllStringSubmatch(n.Config[key], -1), func(match []string) bool {
		provider, source := match[1], match[2]
		switch class := n.Config[providersKey+"."+provider+".class"]; {
		case strings.HasSuffix(class, ".EnvVarConfigProvider"):
			return n.Env[source] == "" && os.Getenv(source) == ""
		case isApacheClass(class): // it reads a file or a directory
			_, err := os.Stat(source)
			return err != nil || !filepath.IsAbs(source)
		default:
			return class == ""
		}
	})
}

// dropUnresolved removes the values that are known only on the file's machine, unless clients meet them.
func (n *node) dropUnresolved() {
	for key := range n.Config {
		class := keyclass.Of(key).Class()
		isDispensable := class == keyclass.Machine || class == keyclass.External
		if isDispensable && n.IsFromFile(key) && !n.resolves(key) {
			n.drop(key)
		}
	}
}

// replaceUnusable selects the default in place of a value that the file does not reveal, or that only its older release
// allows. A node of Kafka 3 keeps the latter.
func (n *node) replaceUnusable() {
	file, hasFile := n.ConfigSource.File.(*serverconfig.File)
	if !hasFile {
		return
	}
	isKafka3 := n.isKafka() && kafkahome.Before(n.Version, 4, 0)
	for key := range n.Config {
		why := file.WhyDefaulted(key)
		isUsable := why == "" || isKafka3 && file.IsOnlyForKafka3(key)
		if n.IsFromFile(key) && !isUsable {
			n.replace(key, "", keyclass.Unusable)
			n.leaveUnchecked(key, keyclass.Unusable,
				"the lab has the default, because "+why+"; to test a value, give it under config")
		}
	}
}

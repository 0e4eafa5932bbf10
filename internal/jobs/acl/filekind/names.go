package filekind

import (
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/filenames"
)

func anyOf(patterns string) string { return "(" + strings.Join(strings.Fields(patterns), "|") + ")" }

// These patterns match the paths of each kind of file. The first argument lists extensions, and the second whole names.
//
//nolint:gochecknoglobals // compiled patterns, which never change
var (
	otherConfigName = filenames.Pattern(
		`lock csproj sln repo http`,
		`[^/]*pom\.xml runtime\.txt [^/]*\.postman_\w+\.json go\.(mod|sum|work) package(-lock)?\.json pnpm-lock\.yaml [tj]sconfig[^/]*\.json requirements[^/]*\.txt pipfile gemfile
		(pyproject|cargo|libs\.versions|mise)\.toml setup\.cfg (tox|pytest|mypy)\.ini (gradle|(gradle|maven)-wrapper)\.properties version
		\.(docker|prettier|eslint)ignore \.(eslint|prettier|npm|nvm|shellcheck|sdkman)rc[^/]* \.[\w]+-versions? \.project \.classpath
		\.(golangci|yamllint|markdownlint|pre-commit-config|gitleaks)[^/]* \.?(renovate|dependabot|codecov|mkdocs|funding)\.\w+
		[^/]*(log4j|logback|logging)[^/]*\.(properties|xml|ya?ml)(\.template)?
		(prometheus|alertmanager|grafana|loki|promtail|tempo|otel|kibana|logstash|elasticsearch|filebeat|nginx|redis|postgresql)[^/]*\.(ya?ml|ini|conf)`)
	credentialName = filenames.Pattern(`jks p12 pfx pem crt cer csr key srl keytab keystore`, `[^/]*(trust|jaas|_cred)[^/]*`)
	variablesName  = filenames.Pattern(`env`, `\.env[._-][^/]* \.envrc env\.(example|sample|template)`)
	helmName       = filenames.Pattern(`tpl gotmpl`, `chart\.(ya?ml|lock) helmfile[^/]* [^/]*values[^/]*\.ya?ml \.helmignore`)
)

var (
	composeName     = regexp.MustCompile(`(?i)compose[^/]*\.ya?ml$`)
	exampleName     = regexp.MustCompile(`\.(example|sample|template|dist)$`)
	startsAnother   = regexp.MustCompile(`^(exec|run|sudo|env|time|timeout|nohup|xargs|ssh)$`)
	applicationName = regexp.MustCompile(`(?i)(^|/)(application|appsettings)([-.][^/]*)?\.(properties|ya?ml|json|conf)$`)
	aclName         = regexp.MustCompile(`(?i)(\b|_)acls?(\b|_)[^/]*\.(xlsx?|ods|csv|txt|ya?ml|jsonl?|sh)$`)

	// otherConfigText matches text that shows what a file configures: a known key at the start of a line or, anywhere,
	// the URL of JSON Schema or the type of an Avro record.
	otherConfigText = regexp.MustCompile(`(?m)^[ \t{"-]*` + anyOf(
		`bootstrap\.servers security\.protocol sasl\.mechanism connector\.class kafkastore\.\S+ clientPort `+ // Kafka's clients, ZooKeeper
			`scrape_configs expr lowercaseOutputName datasources gridPos orgId `+ // monitoring
			`openapi swagger`) + `"? *[=:]|json-schema\.org/|"type": *"record"`)

	// The programs that change no access, unless their arguments say so.
	plainProgram = regexp.MustCompile(`(^|/)` + anyOf(
		`\[ test true false : echo printf read cd pushd popd pwd ls cat head tail tee grep egrep sed awk cut tr sort uniq wc jq yq base64 seq
		expr bc date sleep wait kill ps pgrep clear tput dirname basename realpath readlink which type command uname hostname id whoami
		mkdir mktemp touch rm rmdir cp mv ln chmod chown find diff tar unzip gzip nc ping curl wget open git apt apt-get apk yum dnf brew
		shellcheck mvnw? gradlew? npm yarn pip3? cargo docker docker-compose podman kubectl oc minikube kind cub dub kcat kafkacat psql
		wait-for-it(\.sh)? kafka-(acls|topics|configs|storage|[\w-]*(consumer|producer)[\w-]*|broker-api-versions|get-offsets|metadata-quorum)(\.sh)?`) + `$`)

	// The Kubernetes resources that decide nothing about Kafka's users and permissions.
	plainResource = regexp.MustCompile(`^` + anyOf(
		`Kafka(Topic|Connect|ConnectS2I|Connector|Bridge|MirrorMaker2?|NodePool|Rebalance)
		Namespace Service ServiceAccount Endpoints Ingress Route HTTPRoute NetworkPolicy PersistentVolume(Claim)? StorageClass
		(Cluster)?Role(Binding)? CustomResourceDefinition PodDisruptionBudget HorizontalPodAutoscaler ScaledObject ResourceQuota LimitRange
		PriorityClass ImageStream BuildConfig (Pod|Service)Monitor Prometheus(Rule)? Alertmanager(Config)? Grafana\w*`) + `$`)
	// The API groups of Kubernetes itself, and of the operators of networks, monitoring, databases and stream processors.
	plainGroup = regexp.MustCompile(`(^|\.)` + anyOf(
		`k8s\.io kind\.x-k8s\.io k3d\.io networking\.istio\.io traefik\.io metallb\.io keda\.sh
		(monitoring|operators)\.coreos\.com opentelemetry\.io jaegertracing\.io victoriametrics\.com
		cnpg\.io zalan\.do crunchydata\.com percona\.com mongodb\.com couchbase\.com elastic\.co altinity\.com min\.io
		flink\.apache\.org apicur\.io`) + `/`)
	workload = regexp.MustCompile(`^(Pod|Job|CronJob|Deployment|DeploymentConfig|StatefulSet|DaemonSet|ReplicaSet)$`)
)

// IsPlainCommand reports whether a command's program changes no access, unless its arguments say so. A command that starts another,
// such as docker exec, needs such a program among its arguments.
func IsPlainCommand(words []string) bool {
	for i, word := range slices.Backward(words) {
		if startsAnother.MatchString(word) {
			return slices.ContainsFunc(words[i+1:], plainProgram.MatchString)
		}
	}
	return plainProgram.MatchString(words[0])
}

// IsExample reports whether a file is only a pattern for another, as .env.example is.
func IsExample(name string) bool { return exampleName.MatchString(name) }

// IsPlainResource reports whether Kubernetes resources of a kind decide nothing about Kafka's users and permissions.
func IsPlainResource(kind string) bool { return plainResource.MatchString(kind) }

// IsPlainGroup is [IsPlainResource] for all kinds of an apiVersion.
func IsPlainGroup(apiVersion string) bool { return plainGroup.MatchString(apiVersion) }

// IsWorkload reports whether Kubernetes resources of a kind run containers.
func IsWorkload(kind string) bool { return workload.MatchString(kind) }

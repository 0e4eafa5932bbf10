#!/usr/bin/env bash
# Checks Go, then installs on Debian or Ubuntu what the tests need and the machine lacks. It requires JDK 25, Maven 3.10 and Node.js 26,
# or later. It never replaces an older Maven or Node.js, but says how to.
# usage: deps.sh          for make test; what it cannot install is named, and is a failure only with CI=true
#        deps.sh go       only checks Go
#        deps.sh long     also installs or names all that make test-long needs, and exits 2 if something is missing
#        deps.sh long-packages     only installs the packages of the long tier
set -euo pipefail
cd "$(dirname "$0")/.."

check_go() {
	local go=${GO:-go} needed problem
	needed=$(awk '$1 == "go" { print $2 }' go.mod)
	if ! command -v "$go" >/dev/null; then
		problem="go is not in PATH"
	elif problem=$("$go" list -m 2>&1); then
		return
	else
		problem="$(cd / && "$go" version) says: $(tail -n 1 <<<"$problem")"
	fi
	echo "deps: brokerlab needs Go $needed, or an older Go that can download it." >&2
	echo "deps: $problem" >&2
	echo "deps: install Go from https://go.dev/doc/install" >&2
	exit 2
}

has_jdk25() { [[ $(javac -version 2>&1) =~ javac\ ([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge 25 ]; }
has_maven310() { [[ $(mvn -B -version 2>&1) =~ Apache\ Maven\ (3\.[1-9][0-9]|[4-9])\. ]]; }
has_node26() { [[ $(node --version 2>&1) =~ ^v([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge 26 ] && command -v npm >/dev/null; }

# has_java RELEASE looks where the long tests look.
has_java() {
	local java
	for java in /usr/lib/jvm/*/bin/java; do
		[[ $("$java" -fullversion 2>&1) != *\""$1"[.\"+]* ]] || return 0
	done
	return 1
}

# check_long names a missing Java before it builds or downloads anything. It installs none, because that could
# change the machine's default Java.
check_long() {
	local release status=0 log=build/deps-long.log
	for release in 17 25; do
		has_java $release && continue
		status=2
		echo "deps: the long tests need Java $release in /usr/lib/jvm"
		echo "deps: install openjdk-$release-jdk-headless, or unpack a JDK $release from https://adoptium.net there"
	done >&2
	scripts/as-root.sh || status=2
	[ $status = 0 ] || exit $status
	mkdir -p build
	"${MAKE:-make}" --no-print-directory kafka kafka-3 client-libraries | tee $log
	if grep '^not run: ' $log >&2; then
		echo "deps: these downloads need Maven Central, PyPI and npm's registry, or their mirrors" >&2
		exit 2
	fi
}

# The Vagrantfile sets BROKERLAB_DEPS_GO=1 to install Go as well.
[ "${BROKERLAB_DEPS_GO:-}" = 1 ] || check_go
[ "${1:-}" != go ] || exit 0

if [ "${1:-}" = long ]; then
	scripts/deps.sh long-packages
	check_long
	exit
fi

missing=()
want() { command -v "$1" >/dev/null || [ -x "/usr/sbin/$1" ] || missing+=("${@:2}"); }
want kcat kcat
want jq jq
want git git
want gcc gcc libc6-dev # go test -race
want curl curl
want openssl openssl
want ip iproute2
want jattach jattach # loads the Java agent into Apache Kafka
want node libatomic1 # install_tool adds Node.js itself
want bsdtar libarchive-tools # unpacks the .rpm
want dot graphviz # the example of lab graph
want haproxy haproxy # the load balancer examples
command -v chromium-browser >/dev/null || command -v google-chrome >/dev/null || want chromium chromium fonts-dejavu-core # tests of pages
python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3 python3-venv)
has_jdk25 || missing+=(JDK)
if [ "${1:-}" = long-packages ]; then
	want podman podman runc # runs the image
	want dpkg-deb dpkg
	want mount mount
	for program in unshare nsenter setpriv; do want $program util-linux; done
	python3 -m pip --version >/dev/null 2>&1 || missing+=(python3-pip) # installs old releases of kafka-python
fi
[ "${BROKERLAB_DEPS_GO:-}" != 1 ] || want go golang-go

tier=${1:-} status=0
# leave_out TEXT names something that is missing. Only the long tier, the Vagrantfile and CI insist on everything.
leave_out() {
	if [ -z "$tier${BROKERLAB_DEPS_GO:-}" ]; then
		scripts/not-run.sh "tests that need $1" || status=$?
		return
	fi
	echo "deps: the tests need $1" >&2
	status=2
}

can_install() { command -v apt-get >/dev/null && scripts/as-root.sh --check; }

install_packages() {
	local names=${missing[*]/JDK/a JDK 25 or later} jdk=default-jdk-headless sudo=()
	if ! can_install; then
		leave_out "these Debian packages (install them yourself: apt-get or root is not available): $names"
		return
	fi
	[ "$(id -u)" = 0 ] || sudo=(sudo)
	"${sudo[@]}" apt-get update -qq || true # the packages may be in the sources that did respond
	if [[ $(apt-cache policy openjdk-25-jdk-headless) =~ Candidate:\ [0-9] ]]; then jdk=openjdk-25-jdk-headless; fi # the default may be older
	missing=("${missing[@]/JDK/$jdk}")
	[[ $(apt-cache policy chromium) =~ Candidate:\ [0-9] ]] || missing=("${missing[@]/#chromium/chromium-browser}") # Ubuntu's name
	echo "deps: installing ${missing[*]}"
	if ! "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null; then
		leave_out "these packages (apt-get failed; make deps tries again): $names"
	elif ! has_jdk25; then
		leave_out "a JDK 25 or later first in PATH (found: $(javac -version 2>&1))"
	fi
}

# install_tool TOOL PROGRAM installs a tool whose program is missing. The check of its version reports a failure.
install_tool() { command -v "$2" >/dev/null || ! can_install || scripts/install-tool.sh "$1" || true; }

# found PROGRAM FLAG … prints the first line of a program's version.
found() {
	local text=none
	! command -v "$1" >/dev/null || text=$("$@" 2>&1) || true
	text=${text//$'\e[0m'/} # Debian's Maven prints this even without colours
	echo "${text%%$'\n'*}"
}

[ ${#missing[@]} = 0 ] || install_packages
install_tool maven mvn # downloads Apache Kafka
install_tool node node
has_maven310 || leave_out "Maven 3.10 or later first in PATH (found: $(found mvn -B -version)); scripts/install-tool.sh maven installs it"
has_node26 || leave_out "Node.js 26 or later with npm, first in PATH (found: $(found node --version)); scripts/install-tool.sh node installs it"
exit $status

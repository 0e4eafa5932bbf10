#!/usr/bin/env bash
# Installs the clients of Python, Node and Java that e2e/clients runs, below build/clients: venv, node_modules and jars, at the versions
# pinned beside their programs. It does nothing where they are there already. Where a registry can't be reached, or Python, npm or
# Maven is missing, it says so, and the tests of those clients skip. With CI=true it fails.
set -euo pipefail
cd "$(dirname "$0")/.."
programs=e2e/clients/programs
into=build/clients
mkdir -p "$into"

# installed FOLDER PIN says whether FOLDER was made of what PIN holds now; each install leaves a copy of its pins behind.
installed() { [ -e "$1" ] && cmp -s "$2" "$1.pins"; }

# install FOLDER PIN NAME COMMAND... makes FOLDER with COMMAND, whose last words are the reason when it fails.
install() {
	local folder=$1 pin=$2 name=$3 log=$1.log
	shift 3
	if installed "$folder" "$pin"; then
		echo "clients: $name: installed already in $folder"
		return
	fi
	rm -rf "$folder" "$folder.pins"
	echo "clients: $name: installing into $folder (half a minute)"
	if "$@" >"$log" 2>&1; then
		cp "$pin" "$folder.pins"
		rm -f "$log" "$folder.why"
		return
	fi
	rm -rf "$folder"
	# npm's reason is somewhere in the middle, pip's and the others' in the last line.
	{ grep -m 1 -E 'Error: |^.ERROR|^npm (error|ERR!) .*reason' "$log" || tail -n 1 "$log"; } | cut -c 1-200 >"$folder.why"
	scripts/not-run.sh "tests of $name (make client-libraries failed: $(cat "$folder.why"))"
}

python_clients() {
	local python
	python=python$(cat .python-version)
	"$python" --version >/dev/null 2>&1 || python=python3 # pip names a library that has no wheel for it
	command -v "$python" >/dev/null || { echo "python3 is not installed"; return 1; }
	# Tests take the folder for a complete installation, so it gets its name last. Its python survives that, but not its scripts.
	local work=$into/venv.partial
	"$python" -m venv --clear "$work" || { rm -rf "$work"; return 1; }
	"$work/bin/python" -m pip install --quiet --no-input --disable-pip-version-check --retries 2 --timeout 20 \
		--only-binary :all: --requirement "$programs/requirements.txt" || { rm -rf "$work"; return 1; }
	mv "$work" "$into/venv"
}

node_clients() {
	command -v node >/dev/null || { echo "node is not installed"; return 1; }
	command -v npm >/dev/null || { echo "npm is not installed"; return 1; }
	local work
	work=$(mktemp -d "$into/npm.XXXXXX")
	cp "$programs/kafkajs/package.json" "$programs/kafkajs/package-lock.json" "$work/"
	(cd "$work" && npm ci --ignore-scripts --no-audit --no-fund --fetch-retries 1 --loglevel error) || { rm -rf "$work"; return 1; }
	mv "$work/node_modules" "$into/node_modules"
	rm -rf "$work"
}

java_clients() {
	command -v mvn >/dev/null || { echo "Maven is not installed"; return 1; }
	command -v "${JAVA_HOME:+$JAVA_HOME/bin/}java" >/dev/null || { echo "Java is not installed"; return 1; }
	# Maven gets a repository of its own, because make kafka may be writing to the user's.
	mvn -B -C -U -q -f "$programs/jars.xml" -Dmaven.repo.local="$PWD/$into/jars/m2" dependency:copy
}

install "$into/jars" "$programs/jars.xml" "Kafka Streams, Connect and MirrorMaker" java_clients
install "$into/venv" "$programs/requirements.txt" "Python clients" python_clients
install "$into/node_modules" "$programs/kafkajs/package-lock.json" "kafkajs" node_clients

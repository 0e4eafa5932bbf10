#!/usr/bin/env bash
# Builds a container image of a static Linux binary, with podman or Docker. It pulls nothing.
# usage: image.sh BINARY TAG     CONTAINER_ENGINE names the program; the default is podman if it is installed
set -euo pipefail
umask 022
scripts=$(cd "$(dirname "$0")" && pwd)

fail() {
	echo "image: $*" >&2
	exit 2
}

[ $# = 2 ] || fail "usage: image.sh BINARY TAG"
binary=$1
tag=$2
engine=${CONTAINER_ENGINE:-$(command -v podman || command -v docker || true)}
[ -n "$engine" ] || fail "install podman or Docker"

setting() { "${GO:-go}" version -m "$binary" | sed -n "s/^[[:space:]]*build[[:space:]]*$1=//p"; }
[ "$(setting GOOS) $(setting CGO_ENABLED)" = "linux 0" ] || fail "$binary is not a static Linux binary: build it with GOOS=linux CGO_ENABLED=0"
platform=linux/$(setting GOARCH)

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
root=$context/root
mkdir -p "$root"/{etc,run,usr/bin,usr/share/licenses/brokerlab,var/lib/kafka}
# Docker gives a new volume the mode of its mount point, or gives it to root if the image has none.
mkdir -m 1777 "$root"/{data,tmp,var/lib/kafka/data,work}
install -m 755 "$binary" "$root/usr/bin/brokerlab"
install -m 644 "$scripts/../LICENSE" "$root/usr/share/licenses/brokerlab"
"$scripts/licenses.sh" "$platform" >"$root/usr/share/licenses/brokerlab/THIRD-PARTY-LICENSES"
printf '%s\n' root:x:0:0::/tmp:/sbin/nologin brokerlab:x:1000:1000::/tmp:/sbin/nologin >"$root/etc/passwd"
printf '%s\n' root:x:0: brokerlab:x:1000: >"$root/etc/group"
tar -cf "$context/root.tar" --owner=0 --group=0 --numeric-owner -C "$root" data etc run tmp usr var work
rm -r "$root"

# Kubernetes can tell that the user is not root only from its number.
cat >"$context/Dockerfile" <<'END'
FROM scratch
ADD root.tar /
ENV PATH=/usr/bin:/bin
USER 1000:1000
WORKDIR /work
ENTRYPOINT ["/usr/bin/brokerlab"]
END
"$engine" build --quiet --network none --platform "$platform" --tag "$tag" "$context" >/dev/null
echo "$tag"

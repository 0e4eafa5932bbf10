#!/usr/bin/env bash
# Fails for a function that nothing reaches. In an internal package, being reached by tests is not enough, unless the package
# is a test helper. A public package has users of its own, so there a test counts.
set -euo pipefail
cd "$(dirname "$0")/.."
deadcode=$(scripts/tool.sh deadcode)

# The go command never calls an example without output, and String serves the messages of tests.
unreached() { "$deadcode" -tags soak "$@" ./... | { grep -vE 'func: (Example\w*|\w+\.String)$' || true; }; }
in_product_internals() { grep -E '^([^:]*/)?internal/' | grep -vE '^(e2e|internal/dev)/|test/[^/]+\.go:' || true; }

dead=$(unreached -test)
only_tested=$(unreached | in_product_internals)
if [ -n "$dead$only_tested" ]; then
	printf '%s\n' "$dead" "$only_tested" | sort -u | grep . >&2
	echo "deadcode: delete these functions, or move those that only tests use into test files" >&2
	exit 1
fi
echo "deadcode: every function is reached"

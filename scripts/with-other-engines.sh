#!/usr/bin/env bash
# Usage: go test -exec with-other-engines.sh PACKAGE...
#
# Runs a test binary with the older engine for JavaScript, and then with very frequent collections. Two runs of go test
# would link each binary twice, which takes longer than most of their tests.
set -euo pipefail

# Frequent collections would use up the fuel or the time of these tests.
not_with_collections='TestInstancesUseTheFuelOfTheirScript|TestChildrenUseTheFuel|TestValuesCrossToTheHostAndBack/calls_leak'

with() {
	env "$@" && return
	echo "the tests have failed with $1"
	exit 1
}

with WASMATRIX_TEST_OLDER_ENGINE=1 "$@"
with WASMATRIX_TEST_COLLECT_OFTEN=1 "$@" -test.skip="$not_with_collections"

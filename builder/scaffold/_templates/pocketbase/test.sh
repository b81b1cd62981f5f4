#!/bin/sh
# Usage: sh test.sh [URL]
#
# Checks the running app. The default URL is that of `wasmatrix dev`.
set -eu
app=${1:-http://127.0.0.1:8080}

for path in /api/health /_/ /; do
	curl --silent --show-error --fail --output /dev/null "${app%/}$path" || { echo "FAIL: $path" >&2 && exit 1; }
done
echo ok

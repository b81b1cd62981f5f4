#!/usr/bin/env bash
# Runs every fuzz target in the repository for the given time each (default 10s). go vet is off, because it would
# compile all packages a second time.
set -euo pipefail
cd "$(dirname "$0")/.."

time=${1:-10s}
grep -rlE '^func Fuzz[A-Za-z0-9_]+\(f \*testing\.F\)' --include='*_test.go' . | sort | while read -r file; do
	grep -oE '^func Fuzz[A-Za-z0-9_]+' "$file" | while read -r _ target; do
		echo "== $(dirname "$file"): $target"
		CGO_ENABLED=0 go test -vet=off -tags all -modfile=bin/.patched/go.mod \
			-run '^$' -fuzz "^$target\$" -fuzztime "$time" -fuzzminimizetime 5x "$(dirname "$file")" </dev/null
	done
done

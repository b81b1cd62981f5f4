#!/usr/bin/env bash
# Applies runtime/patch/wazero/*.patch to a copy of wazero in bin/.patched. `go build -modfile=bin/.patched/go.mod` then
# uses that copy.
set -euo pipefail
cd "$(dirname "$0")/.."

module=github.com/tetratelabs/wazero
# Go's tools skip directories that begin with a dot.
dir=bin/.patched

go mod download "$module"
rm -rf "$dir"
mkdir -p "$dir"
cp -R "$(go list -m -f '{{.Dir}}' "$module")" "$dir/wazero"
chmod -R u+w "$dir/wazero"
for patch in runtime/patch/wazero/*.patch; do
	if ! git apply --directory="$dir/wazero" "$patch"; then
		echo "$patch doesn't fit this version of wazero; see docs/internals/decisions/019-patched-compiler.md" >&2
		exit 1
	fi
done
cp go.sum "$dir/go.sum"
# make looks at go.mod, so it appears last and at once.
go mod edit -print -replace "$module=./$dir/wazero" >"$dir/go.mod.new"
mv "$dir/go.mod.new" "$dir/go.mod"

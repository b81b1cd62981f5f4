#!/usr/bin/env bash
# Usage: sbom.sh BINARY OUT
#
# Writes the SBOM of a binary. The binary knows wazero only as the directory with our patch, so the SBOM gets the name and
# version of the module instead: scanners need them to find its vulnerabilities.
set -euo pipefail

repo=$(cd "$(dirname "$0")/.." && pwd)
module=github.com/tetratelabs/wazero
version=$(go -C "$repo" list -m -f '{{.Version}}' "$module")

go tool -modfile="$repo/tools/release/go.mod" cyclonedx-gomod bin -json -noserial "$1" |
	sed -e "s|\./bin/\.patched/wazero@(devel)|$module@$version|" \
		-e "\|\"\./bin/\.patched/wazero\"|{s||\"$module\"|;n;s|(devel)|$version|;}" >"$2"

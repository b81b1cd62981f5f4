#!/usr/bin/env bash
# Fails if the packages of the binary have functions that it never calls. Its argument is the build tags.
set -euo pipefail
cd "$(dirname "$0")/.."

# Tests of other packages need these. With the first two, they generate the schema and the manual.
for_tests=(
	appfile.Schema
	agent.Reloadable
	data.Choose
	identity.Authority.Fingerprint
	rpc.NewPeersOver
	script.Modules
	stream.Table.Skip
)

found=$(CGO_ENABLED=0 go tool -modfile=tools/go.mod deadcode -tags "$1" \
	-f '{{range .Funcs}}{{printf "%s: %s.%s\n" .Position $.Name .Name}}{{end}}' .)
if grep -vwFf <(printf '%s\n' "${for_tests[@]}") <<<"$found"; then
	echo 'the binary never calls these functions; delete them, or move them to the tests that need them' >&2
	exit 1
fi

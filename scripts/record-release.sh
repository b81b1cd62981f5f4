#!/usr/bin/env bash
# Records the names and the gRPC API of a released commit, which later versions must keep. See CONTRIBUTING.md.
set -euo pipefail
cd "$(dirname "$0")/.."

if [[ $# != 2 || ! $1 =~ ^[0-9]+(\.[0-9]+)+$ ]]; then
	echo "usage: $0 VERSION COMMIT, such as 0.7 08e7be56" >&2
	exit 2
fi
names=internal/conventions/testdata/released/$1.txt
api=proto/released/$1.binpb.gz
if [[ -e $names && -e $api ]]; then
	echo "version $1 is already recorded; to record it again, delete $names" >&2
	exit 1
fi

# These are the settings of the Makefile, so that both share the build cache.
GOTOOLCHAIN=$(scripts/go-version.sh)
export GOTOOLCHAIN CGO_ENABLED=0 GOFLAGS="-trimpath -gcflags=all=-dwarf=false ${GOFLAGS:-}"

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git archive "$2" | tar -x -C "$tree"
go test -vet=off ./internal/conventions -run '^TestReleasedNamesStay$' -record.tree "$tree" -record.file "$tree/names"
go tool -modfile=tools/go.mod buf build "$tree/proto" --exclude-source-info -o "$tree/api.binpb.gz"
mv "$tree/names" "$names"
mv "$tree/api.binpb.gz" "$api"
echo "wrote $names and $api"

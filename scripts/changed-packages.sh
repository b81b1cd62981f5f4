#!/usr/bin/env bash
# Usage: changed-packages.sh COMMIT
#
# Lists the directories of the packages that have changed since this branch left COMMIT, including uncommitted changes.
# Other files than Go's belong to the nearest package above them, which may embed them or test with them.
set -euo pipefail
cd "$(dirname "$0")/.."

base=$(git merge-base "$1" HEAD)
module=$(go list -m)
packages=$(go list -e -find -tags all ./...)
{ git diff --name-only --no-renames "$base" && git ls-files --others --exclude-standard; } | while read -r path; do
	if [[ $path == *.go && $path != */* ]]; then
		echo .
	fi
	while [[ $path == */* ]]; do
		path=${path%/*}
		if grep -qxF "$module/$path" <<<"$packages"; then
			echo "./$path"
			break
		fi
	done
done | sort -u

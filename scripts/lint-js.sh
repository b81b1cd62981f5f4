#!/usr/bin/env bash
# Checks the format, the style and the types of the TypeScript in runtime/js and docs/site. With --write, it formats the files.
# The first run installs the linters into bin/.lint-js.
set -euo pipefail
cd "$(dirname "$0")/.."

tools=$PWD/bin/.lint-js
linters='typescript@7.1.2 @biomejs/biome@2.6.11'
if [[ $(cat "$tools/installed" 2>/dev/null) != "$linters" ]]; then
	command -v npm >/dev/null || scripts/setup.sh
	# shellcheck disable=SC2086 # a list
	npm install --prefix "$tools" --no-audit --no-fund --loglevel error $linters
	echo "$linters" >"$tools/installed"
fi
PATH=$tools/node_modules/.bin:$PATH

scripts/docs.sh --install
(cd docs/site && biome check --error-on-warnings "$@")
tsc --noEmit --strict --skipLibCheck --module preserve --typeRoots bin/.docs/node_modules/@types --types node bin/.docs/.vitepress/config.ts

cd runtime/js
biome check --error-on-warnings "$@"
tsc

#!/usr/bin/env bash
# Checks the format and the types of the templates of `wasmatrix init`, of the page of examples/photos, and of the benchmark's scripts.
# The first run installs the linters into bin/.lint.
# Checks that need a build are part of the templates' tests in e2e: go vet, and for Rust, rustfmt and clippy.
set -euo pipefail
cd "$(dirname "$0")/.."

templates=$PWD/builder/scaffold/_templates
tools=$PWD/bin/.lint

if [[ ! $tools/installed -nt scripts/lint-templates.sh || ! $tools/installed -nt $templates/python/requirements.txt ]]; then
	{ command -v npm && python3 -c 'import ensurepip'; } >/dev/null 2>&1 || scripts/setup.sh
	python3 -m venv --clear "$tools"
	"$tools/bin/pip" install --quiet --disable-pip-version-check ruff==0.17.8 mypy==2.5.0 wasmtime==51.0.0 -r "$templates/python/requirements.txt"
	npm install --prefix "$tools" --no-audit --no-fund --loglevel error typescript@7.1.2 @biomejs/biome@2.6.11
	touch "$tools/installed"
fi
PATH=$tools/bin:$tools/node_modules/.bin:$PATH

unformatted=$("$(go env GOROOT)/bin/gofmt" -d "$templates/go" "$templates/pocketbase")
[[ -z $unformatted ]] || { echo "$unformatted" >&2 && exit 1; }

tsc --noEmit --allowJs --checkJs --strict --noUnusedLocals --target es2022 "$templates"/notes/public/*.js
tsc --noEmit --allowJs --checkJs --strict --noUnusedLocals --target es2022 examples/photos/public/app.js
(cd examples/photos && biome lint --error-on-warnings public/app.js)
(cd "$templates" && biome lint --error-on-warnings notes/public/*.js)
tsc --noUnusedLocals --project "$templates/js"
(cd "$templates" && biome check --error-on-warnings --indent-style space --line-width 130 --javascript-formatter-quote-style single js/src)

(
	cd bench/testdata
	biome lint --error-on-warnings javascript/*.js javascript/commits.mjs
	ruff check --quiet --no-cache run_in_wasmtime.py python/timed.py
	ruff format --quiet --no-cache --line-length 130 --diff run_in_wasmtime.py python/timed.py
	mypy --strict --no-error-summary --cache-dir "$tools/mypy" run_in_wasmtime.py python/timed.py
)

# No cache may appear in the templates: the binary would embed it.
cd "$templates/python"
ruff check --quiet --no-cache
ruff format --quiet --no-cache --diff
rm -rf "$tools/bindings"
componentize-py --quiet -d host/world.wit -w app bindings "$tools/bindings"
MYPYPATH=$tools/bindings mypy --strict --follow-imports silent --no-error-summary --cache-dir "$tools/mypy" --exclude '^test_' .

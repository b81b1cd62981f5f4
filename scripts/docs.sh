#!/usr/bin/env bash
# Builds the manual as a site in bin/docs, and fails on a link to a missing page.
# The first run installs the generator into bin/.docs. With --install, it does only that.
set -euo pipefail
cd "$(dirname "$0")/.."

work=bin/.docs
mkdir -p $work/.vitepress
cp docs/site/config.ts $work/.vitepress
if ! cmp -s docs/site/package-lock.json $work/installed; then
	command -v npm >/dev/null || { echo 'the site needs npm: install Node.js, or run make setup' >&2 && exit 1; }
	cp docs/site/package*.json $work
	npm ci --prefix $work --no-audit --no-fund --loglevel error
	cp docs/site/package-lock.json $work/installed
fi
[[ ${1:-} != --install ]] || exit 0

rm -rf $work/pages bin/docs
mkdir $work/pages
git ls-files -co --exclude-standard '*.md' docs/images ':!*/_*' ':!*/testdata/*' | tar -cf - -T - | tar -xf - -C $work/pages
cd $work
node_modules/.bin/vitepress build

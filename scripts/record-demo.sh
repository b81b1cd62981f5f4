#!/usr/bin/env bash
# Records the demo as the animation in the README. Lines appear slowly enough to be read, and long
# waits are cut short. A demo that fails leaves the old recording.
set -euo pipefail
cd "$(dirname "$0")/.."

if [[ ${1:-} == --play ]]; then
	echo '$ make demo'
	scripts/demo.sh 2>&1 | while IFS= read -r line; do
		printf '%s\n' "$line"
		if [[ $line == *'# '* ]]; then sleep 2; else sleep 0.4; fi
	done
	touch bin/.demo/passed
	exit
fi

command -v termtosvg >/dev/null || { echo 'install the package termtosvg first' >&2 && exit 1; }
rm -rf bin/.demo
mkdir -p bin/.demo
termtosvg bin/.demo/demo.svg --command 'scripts/record-demo.sh --play' --screen-geometry 116x16 --template base16_default_dark \
	--min-frame-duration 100 --max-frame-duration 2000 --loop-delay 6000
[[ -e bin/.demo/passed ]] || { echo 'the demo has failed' >&2 && exit 1; }
mv bin/.demo/demo.svg docs/images

#!/usr/bin/env bash
# Usage: nightly.sh [STEP...]
#
# Runs the tests that are too long for CI, or some of its steps, and ends with a table. A step that has passed with the
# same source doesn't run again, so a second call continues where the first has stopped.
set -euo pipefail
cd "$(dirname "$0")/.."

all=(vuln race portable engines paths test262 sim fuzz arm64 wazero availability faults strain conversations kills soak undo large s3 systemd)
# Together, the storms take hours.
for storm in $(git grep -h -A2 '^//test:storm' e2e/chaos | sed -n 's/^func Test\([A-Za-z0-9]*\).*/\1/p'); do
	all+=("storms/$storm")
done

# A step that hangs fails with its stacks, and the others still run.
export HANGS_AFTER=2h

# cannot_run is the exit code of a step whose service can't be reached.
cannot_run=77

run() {
	case $1 in
	vuln)
		curl --fail --silent --show-error --max-time 30 --output /dev/null "${GOVULNDB:-https://vuln.go.dev}/index/db.json" || return "$cannot_run"
		make vuln
		;;
	test262)
		export TEST262_CHECKOUT=${TEST262_CHECKOUT:-$PWD/bin/nightly/test262}
		[[ -d $TEST262_CHECKOUT ]] || git clone --quiet --depth 1 https://github.com/tc39/test262 "$TEST262_CHECKOUT" || return "$cannot_run"
		make test262
		;;
	race) make -k test-all RACE=1 ;;
	portable) make demo test PORTABLE=1 ;;
	engines | paths | arm64 | wazero | large | s3 | systemd) make "test-$1" ;;
	storms/*) make storms CHAOS_FLAGS="-run '^Test${1#*/}\\b'" ;;
	*) make "$1" ;;
	esac
}

(($# > 0)) || set -- "${all[@]}"
steps=()
for wanted in "$@"; do
	before=${#steps[@]}
	for step in "${all[@]}"; do
		if [[ $step/ == "$wanted"/* ]]; then steps+=("$step"); fi
	done
	if ((${#steps[@]} == before)); then
		echo "$wanted is no step; want some of: ${all[*]}" >&2
		exit 2
	fi
done

source=$({ git rev-parse 'HEAD^{tree}' && git diff HEAD && git ls-files -o --exclude-standard | git hash-object --stdin-paths; } |
	git hash-object --stdin)
dir=bin/nightly/${source:0:12}
mkdir -p "$dir/storms"

table() {
	local step result seconds
	printf '\n%-33s %-11s %7s  %s\n' STEP RESULT MINUTES LOG
	for step in "${all[@]}"; do
		if [[ -s $dir/$step.result ]]; then
			read -r result seconds <"$dir/$step.result"
			printf '%-33s %-11s %7d  %s\n' "$step" "$result" "$(((seconds + 59) / 60))" "$dir/$step.log"
		else
			printf '%-33s %s\n' "$step" 'not run'
		fi
	done
}
trap table EXIT

failed=0
for step in "${steps[@]}"; do
	grep -qs '^passed ' "$dir/$step.result" && continue
	rm -f "$dir/$step.result"
	echo "$step: running, with its output in $dir/$step.log"
	began=$SECONDS code=0
	(run "$step") </dev/null >"$dir/$step.log" 2>&1 || code=$?
	case $code in
	0) result=passed ;;
	"$cannot_run") result=unreachable ;;
	*) result=FAILED failed=1 ;;
	esac
	echo "$result $((SECONDS - began))" >"$dir/$step.result"
done
((failed == 0))

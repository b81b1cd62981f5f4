#!/usr/bin/env bash
# Deploys an app on three real nodes on loopback, kills the leader, and undoes a DELETE. It fails if
# anything goes wrong, and cleans up after itself.
set -euo pipefail
repo=$(cd "$(dirname "$0")/.." && pwd)
# Use a separate subnet to avoid conflicts with other clusters on this machine.
SUBNET=${SUBNET:-127.77.$((RANDOM % 250 + 1))}
# shellcheck source=scripts/nodes.sh
source "$repo/scripts/nodes.sh"

say() { printf '\n\033[1m# %s\033[0m\n' "$*"; }
show() {
	local node=$1
	shift
	local word typed=
	for word; do
		[[ $word == *' '* ]] && word="'$word'"
		typed+=" $word"
	done
	printf 'n%s$ wasmatrix%s\n' "$node" "$typed"
	wm "$node" "$@"
}
die() {
	printf '\ndemo: %s\n' "$*" >&2
	exit 1
}
finish() {
	local code=$?
	trap - EXIT INT TERM
	if ((code != 0 && code != 130 && code != 143)) && [[ -n $data ]]; then
		for log in "$data"/n*.log; do
			printf '\n--- last lines of %s\n' "$(basename "$log")" >&2
			tail -n 25 "$log" >&2
		done
	fi
	end_nodes
	exit "$code"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# request NODE METHOD [JSON] prints the answer of the app's API, and fails unless that is a success.
# Bash sends it, because a new machine may lack curl.
request() (
	local body=${3:-} ip answer
	ip=$(node_ip "$1")
	exec 3<>"/dev/tcp/$ip/$(node_port "$1" 8080)"
	printf '%s /api/notes HTTP/1.0\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s' \
		"$2" "$ip" "${#body}" "$body" >&3
	answer=$(cat <&3)
	echo "${answer#*$'\r\n\r\n'}"
	[[ $answer == HTTP/1.?\ 2* ]]
)

# The texts of all notes that the app has acknowledged, newest first.
written=

# add NODE TEXT
add() {
	printf 'POST /api/notes through n%s: ' "$1"
	request "$1" POST "{\"text\": \"$2\"}" || die "n$1 has not stored the note"
	written=$2${written:+, }$written
}

# expect NODE TEXTS
expect() {
	local answer texts
	answer=$(request "$1" GET) || die "n$1 answers: $answer"
	texts=$(field text <<<"$answer" || true)
	texts=${texts//$'\n'/, }
	printf 'GET  /api/notes through n%s: %s\n' "$1" "${texts:-no notes}"
	[[ $texts == "$2" ]] || die "expected ${2:-no notes}"
}

answers() { request "$1" GET >/dev/null; }
three_voters() { [[ $(wm 1 members 2>/dev/null | grep -cwE 'leader|voter') -eq 3 ]]; }
leader_of() { wm "$1" status -o json | field name | sed -n 1p; }
has_new_leader() { [[ $(leader_of "$1") == n[!$killed] ]]; }

[[ -x $binary ]] || die "$binary doesn't exist; run \`make demo\`"
began=$SECONDS
data=$(mktemp -d)
cd "$data"

say 'Start three nodes. The first one creates a cluster, and the others join it.'
for i in 1 2 3; do start_node "$i"; done
for i in 1 2 3; do wait_for 60 "n$i to see three nodes" sees "$i" 3; done
wait_for 60 'three voters' three_voters
show 1 members

say 'Deploy an ordinary Go server with SQLite, a migration and a page. The first build takes a while.'
echo 'n1$ wasmatrix init notes'
"$binary" init notes >/dev/null
show 1 deploy notes

say 'Write through each node.'
add 1 'buy milk'
add 2 'water the plants'
add 3 'renew the domain'

leader=$(leader_of 1)
killed=${leader#n}
one=$((killed % 3 + 1)) other=$(((killed + 1) % 3 + 1))
say "Kill the leader, $leader, with kill -9. The others have every note, and accept new ones."
kill -KILL "${pids[killed]}"
wait "${pids[killed]}" 2>/dev/null || true
since=$SECONDS
wait_for 60 'a new leader' has_new_leader "$one"
for i in "$one" "$other"; do wait_for 60 "the app to answer through n$i" answers "$i"; done
echo "After $((SECONDS - since)) s, $(leader_of "$one") leads, and the app answers."
expect "$one" "$written"
add "$one" "repair $leader"
expect "$other" "$written"

say 'Delete all notes by mistake, and undo that.'
sleep 1 # date has whole seconds, and the moment must come after the last note
moment=$(date -u +%Y-%m-%dT%H:%M:%SZ)
show "$one" sql notes 'DELETE FROM notes'
expect "$other" ''
show "$one" sql --restore notes --to "$moment" --yes
expect "$other" "$written"

say "A host and all rows were gone, and no note is lost. Done in $((SECONDS - began)) s."

# Functions to run several nodes on this machine. demo.sh and local-cluster.sh source this file.
#
# On Linux, each node has its own address in 127.0.0.0/8 and uses the default ports. Other systems
# have only 127.0.0.1, so each node uses different ports. PORTABLE=1 does that on Linux, too.

if [[ -z ${BASH_VERSION:-} || -z ${repo:-} ]]; then
	echo 'nodes.sh must be sourced by another script' >&2
	exit 1
fi

binary=${WASMATRIX:-$repo/bin/wasmatrix}
subnet=${SUBNET:-127.0.0}
data=
pids=()
token=$("$binary" join-token --generate)

has_subnet() { [[ $(uname -s) == Linux && -z ${PORTABLE:-} ]]; }

node_ip() {
	if has_subnet; then echo "$subnet.$((10 + $1))"; else echo 127.0.0.1; fi
}

# node_port NODE DEFAULT
node_port() {
	if has_subnet; then echo "$2"; else echo "$(($2 + 10 * $1))"; fi
}

node_gossip() { echo "$(node_ip "$1"):$(node_port "$1" 7400)"; }
node_http() { echo "$(node_ip "$1"):$(node_port "$1" 7402)"; }

# start_node NODE starts a node. The first one creates the cluster, the others join it.
start_node() {
	local i=$1 join=()
	[[ $i -gt 1 ]] && join=(--join "$(node_gossip 1)")
	"$binary" agent --name "n$i" --join-token "$token" --data-dir "$data/n$i" --bind "$(node_ip "$i")" \
		--gossip-port "$(node_port "$i" 7400)" --rpc-port "$(node_port "$i" 7401)" --http-port "$(node_port "$i" 7402)" \
		--nats-route-port "$(node_port "$i" 7404)" --ingress-port "$(node_port "$i" 8080)" \
		${join[@]+"${join[@]}"} >"$data/n$i.log" 2>&1 &
	pids[i]=$!
}

# wm NODE COMMAND... runs a wasmatrix command against a node.
wm() {
	local i=$1 words=1
	shift
	[[ $1 == node || $1 == token ]] && words=2
	"$binary" "${@:1:words}" --addr "unix:$data/n$i/node.sock" "${@:words+1}"
}

# field NAME prints all values of a field in the JSON on stdin, one per line. It is not a complete
# JSON parser.
field() { grep -oE "\"$1\": *(\"[^\"]*\"|[^,}]*)" | sed -E 's/^"[^"]*": *"?//; s/"$//'; }

# wait_for SECONDS WHAT COMMAND... waits until the command succeeds.
wait_for() {
	local until=$((SECONDS + $1)) what=$2
	shift 2
	until "$@"; do
		if ((SECONDS >= until)); then
			echo "timed out waiting for $what" >&2
			return 1
		fi
		sleep 0.2
	done
}

# sees NODE COUNT succeeds if the node sees a leader and COUNT live nodes.
sees() {
	local status
	status=$(wm "$1" status -o json --timeout 2s 2>/dev/null) || return 1
	[[ $(field alive <<<"$status") == "$2" && $(field recovering <<<"$status") == false && -n $(field name <<<"$status") ]]
}

# end_nodes kills all nodes and deletes their data.
end_nodes() {
	local pid
	for pid in ${pids[@]+"${pids[@]}"}; do
		kill -KILL "$pid" 2>/dev/null || true
	done
	for pid in ${pids[@]+"${pids[@]}"}; do
		wait "$pid" 2>/dev/null || true
	done
	pids=()
	if [[ -n $data ]]; then rm -rf "$data"; fi
}

#!/usr/bin/env bash
# Renews docs/images: starts a real cluster of three nodes with a few guests, lets a node fail, and takes screenshots
# of the status page.
#
# MINUTES (default 5) is how long the cluster runs first, so that the charts have something to show.
set -euo pipefail
repo=$(cd "$(dirname "$0")/.." && pwd)
SUBNET=${SUBNET:-127.77.$((RANDOM % 250 + 1))}
# shellcheck source=scripts/nodes.sh
source "$repo/scripts/nodes.sh"

names=('' ams-1 fra-1 par-1)
data=$(mktemp -d)
trap end_nodes EXIT
trap 'exit 130' INT TERM

# start NODE: like start_node, with a realistic name and label.
start() {
	local i=$1 join=()
	[[ $i -gt 1 ]] && join=(--join "$(node_gossip 1)")
	"$binary" agent --name "${names[i]}" --join-token "$token" --cluster-name shop --label "region=${names[i]%-*}" --data-dir "$data/n$i" --bind "$(node_ip "$i")" \
		--max-memory 2GiB ${join[@]+"${join[@]}"} >>"$data/n$i.log" 2>&1 &
	pids[i]=$!
}

run() {
	local name=$1 count=$2
	shift 2
	wm 1 run --timeout 60s --name "$name" --count "$count" --restart always --capability kv=kv:read,kv:write "$data/shop.wasm" -- "$@" >/dev/null
}

for i in 1 2 3; do start "$i"; done
GOOS=wasip1 GOARCH=wasm go build -C "$repo" -o "$data/shop.wasm" ./web/testdata/shop
wait_for 30 'three nodes' sees 1 3

cat >"$data/wasmatrix.yaml" <<EOF
app: storefront
components:
  site: {static: "$repo/examples/site/files", http: /, count: 2}
  orders: {module: shop.wasm, count: 3, args: [-busy, 6ms, -calls, 2], capability: {kv: [kv:read]}}
  cart: {module: shop.wasm, count: 2, args: [-busy, 3ms, -calls, 3], capability: {kv: [kv:read]}}
EOF
wm 1 deploy --timeout 60s --token "$(wm 1 token create -q --name otto)" --addr "$(node_ip 1)" "$data/wasmatrix.yaml" >/dev/null
run search 2 -busy 9ms
run payments 2 -busy 4ms -calls 1
run thumbnails 1 -busy 16ms
run stock-sync 1 -busy 2ms -fail-after 100s

# Visitors come in waves, until the first node has ended.
while curl -sS --noproxy '*' --rate "$((20 + SECONDS % 90 / 3 + RANDOM % 8))/s" "http://$(node_ip 1):8080/?[1-60]" >/dev/null 2>&1; do :; done &

sleep $((${MINUTES:-5} * 60 - 45))
kill -KILL "${pids[3]}"
wait "${pids[3]}" 2>/dev/null || true
relocated() { wm 1 events -o json | grep -q instance.relocated; }
wait_for 30 'instances to move to other nodes' relocated
start 3
wait_for 30 'the third node to return' sees 1 3
sleep 10
run recommendations 2 -busy 8ms
restarted() { [[ $(wm 1 events -o json | field type | tail -n 1) == instance.restarted ]]; }
wait_for 150 'stock-sync to restart' restarted
sleep 5

cd "$repo" && go test -tags all ./web -count=1 -v -run TestScreenshots -screenshots "https://$(node_http 1)" -token "$(wm 1 token create -q --role operator)"

go test -tags all ./e2e -count=1 -run TestFaultsOfYesterday -screenshots "$data"
cp "$data/tables-light.png" docs/images/console.png
cp "$data/slow-light.png" docs/images/request.png

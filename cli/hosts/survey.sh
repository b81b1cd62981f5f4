#!/bin/sh
# Describes a host as lines of KEY=VALUE, and changes nothing.
# The node's user controls some values, and must not be able to add lines.
say() { printf '%s=%s' "$1" "$2" | tr -d '\n' && echo; }
text() { if [ -f "$1" ]; then cat "$1"; fi; }
sum() { if [ -f "$1" ]; then sha256sum <"$1" | cut -d ' ' -f 1; fi; }
free() {
	dir=$1
	while [ ! -d "$dir" ]; do dir=$(dirname "$dir"); done
	df -Pk "$dir/" | awk 'NR == 2 { print $4 }'
}

if [ ! -d /run/systemd/system ]; then
	echo "it doesn't run Linux with systemd; docs/reference/install.md has other ways to run a node" >&2
	exit 1
fi
for tool in awk base64 bash find gzip sha256sum timeout; do
	if ! command -v "$tool" >/dev/null; then
		echo "it lacks the program $tool; install it" >&2
		exit 1
	fi
done

# Clones of an image share their machine id, and containers their boot id.
say machine "$(cat /proc/sys/kernel/random/boot_id) $(readlink /proc/self/ns/net)"
say systemd "$(systemd-notify --version 2>/dev/null | awk 'NR == 1 { print $2 }')"
say hostname "$(uname -n)"
say arch "$(uname -m)"
say memory "$(awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo)"
say config "$(text /etc/wasmatrix/wasmatrix.yaml | base64)"
if ufw status 2>/dev/null | grep -q '^Status: active'; then
	say firewall ufw
elif firewall-cmd --state >/dev/null 2>&1; then
	say firewall firewalld
fi

data=$(text /etc/wasmatrix/wasmatrix.yaml | sed -n 's/^data-dir: *"\{0,1\}\([^" ]*\).*/\1/p')
for dir in /var/lib/private/wasmatrix /var/lib/wasmatrix; do
	if [ -f "$dir/node-id" ]; then data=$dir; fi
done
binary=$(command -v wasmatrix || true)
pid=$(systemctl show --property MainPID --value wasmatrix.service)
# The node can start another program at any time, so all checks use one open file.
# The process may be a wrapper, or still a copy of systemd. An upgrade must not replace those programs.
exe=
if { command exec 9<"/proc/$pid/exe"; } 2>/dev/null && exe=$(readlink /proc/self/fd/9 | grep '/wasmatrix[^/]*$'); then
	binary=${exe% (deleted)}
	file=$(stat -L -c %d:%i:%u /proc/self/fd/9)
	owner=${file##*:}
	user=$(awk '$1 == "Uid:" { print $2 }' "/proc/$pid/status" 2>/dev/null || true)
	if [ "$owner" != 0 ] && [ "$owner" = "${user:-$owner}" ]; then
		echo "the node can change its program $binary, which this command runs as root; check it, and give it to root with chown" >&2
		exit 1
	fi
	say pid "$pid"
	say file "$file"
	running=$(sum /proc/self/fd/9)
	say running "$running"
	lock=$(find "/proc/$pid/fd" -lname '*/lock' -exec readlink {} \; 2>/dev/null | head -n 1)
	if [ -f "${lock%/lock}/node-id" ]; then data=${lock%/lock}; fi
fi
data=${data:-/var/lib/wasmatrix}
say unit "$(systemctl is-enabled wasmatrix.service 2>/dev/null)"
say service "$(for dir in /etc /run /usr/local/lib /usr/lib /lib; do
	grep -Ehs '^ *(ExecStart|Environment)' "$dir/systemd/system/wasmatrix.service" "$dir"/systemd/system/wasmatrix.service.d/*.conf || true
done | base64)"
say binary "$binary"
if [ "$exe" = "$binary" ]; then say installed "${running:-}"; else say installed "$(sum "$binary")"; fi
say data "$data"
say node "$(text "$data/node-id")"
say cluster "$(text "$data/cluster-id")"
say files "$(find "$data/" -mindepth 1 -maxdepth 1 ! -name lost+found 2>/dev/null | head -n 1)"
say disk "$(free "$data")"
say room "$(free /usr/local/lib)"

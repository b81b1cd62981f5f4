#!/bin/sh
# Installs, upgrades or uninstalls wasmatrix.
set -eu

usage() {
	cat <<'END'
usage: install.sh [options] SOURCE
       install.sh --uninstall [--prefix DIR]

SOURCE is one of:
  1.2.3                                  a version to download
  https://.../wasmatrix_..._amd64.tar.gz the URL of a release archive
  wasmatrix_1.2.3_linux_amd64.tar.gz     a release archive
  DIR                                    an unpacked release archive

Archives are verified with the checksums.txt in the same place.

Options:
  --prefix DIR       installation directory (default /usr/local)
  --systemd          also install the systemd unit, and a template for /etc/wasmatrix/wasmatrix.yaml if
                     that file doesn't exist; doesn't enable or start the unit
  --checksums FILE   use this checksums.txt to verify the archive
  --from URL         base URL for downloads of versions
  --uninstall        remove all installed files except configuration and data

If the environment variable DESTDIR is set, it is prepended to all paths.
END
}

die() {
	echo "install.sh: $*" >&2
	exit 1
}

prefix=/usr/local
base=https://github.com/wasmatrix/wasmatrix/releases/download
root=${DESTDIR:-}
checksums='' source='' systemd=no uninstall=no

while [ $# -gt 0 ]; do
	case $1 in
	--prefix | --checksums | --from)
		[ $# -ge 2 ] || die "$1 needs a value; see install.sh --help"
		case $1 in
		--prefix) prefix=$2 ;;
		--checksums) checksums=$2 ;;
		--from) base=$2 ;;
		esac
		shift
		;;
	--systemd) systemd=yes ;;
	--uninstall) uninstall=yes ;;
	-h | --help)
		usage
		exit
		;;
	-*) die "unknown option $1; see install.sh --help" ;;
	*)
		[ -z "$source" ] || die "only one source is allowed, got $source and $1"
		source=$1
		;;
	esac
	shift
done

case $prefix in
/*) prefix=${prefix%/} ;;
*) die "--prefix $prefix: must be an absolute path" ;;
esac
# Lists all installed files, one per line and without DESTDIR. Upgrades and --uninstall use it to
# remove files.
manifest=$prefix/share/wasmatrix/installed

has_systemd() { [ -z "$root" ] && [ -d /run/systemd/system ]; }

if [ "$uninstall" = yes ]; then
	[ -z "$source" ] || die "--uninstall takes no source"
	[ -f "$root$manifest" ] || die "no installation found in $prefix: $root$manifest doesn't exist"
	if has_systemd && systemctl --quiet is-active wasmatrix.service && grep -q '/wasmatrix\.service$' "$manifest"; then
		die 'a node is running; stop it first: systemctl disable --now wasmatrix'
	fi
	while read -r file; do rm -f "$root$file"; done <"$root$manifest"
	rm -f "$root$manifest"
	rmdir "$root$prefix/share/wasmatrix"
	if has_systemd; then systemctl daemon-reload; fi
	echo "removed wasmatrix from $prefix; kept /etc/wasmatrix and /var/lib/wasmatrix"
	exit
fi
if [ -z "$source" ]; then
	usage >&2
	exit 2
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

fetch() { # URL FILE
	if command -v curl >/dev/null; then
		curl -fsSL -o "$2" "$1" || die "could not download $1"
	elif command -v wget >/dev/null; then
		wget -q -O "$2" "$1" || die "could not download $1"
	else
		die "install curl or wget to download $1"
	fi
}

sha256() {
	if command -v sha256sum >/dev/null; then sha256sum "$1"; else shasum -a 256 "$1"; fi | cut -d ' ' -f 1
}

platform() {
	os=$(uname -s | tr '[:upper:]' '[:lower:]')
	case $(uname -m) in
	x86_64 | amd64) arch=amd64 ;;
	aarch64 | arm64) arch=arm64 ;;
	*) die "there is no release for $(uname -m); build from source with: make build" ;;
	esac
	echo "${os}_$arch"
}

case $source in
http://* | https://*) url=$source ;;
*)
	if [ -e "$source" ]; then
		url=
	else
		case $source in
		[0-9]*.[0-9]*.[0-9]* | v[0-9]*.[0-9]*.[0-9]*) ;;
		*) die "$source is not a file, directory, URL or version (such as 1.2.3)" ;;
		esac
		version=${source#v}
		url=$base/v$version/wasmatrix_${version}_$(platform).tar.gz
	fi
	;;
esac
archive=$source
if [ -n "$url" ]; then
	archive=$work/${url##*/}
	fetch "$url" "$archive"
	if [ -z "$checksums" ]; then
		checksums=$work/checksums.txt
		fetch "${url%/*}/checksums.txt" "$checksums"
	fi
fi

if [ -d "$archive" ]; then
	content=$archive
else
	[ -n "$checksums" ] || checksums=$(dirname "$archive")/checksums.txt
	[ -f "$checksums" ] || die "can't verify the archive: $checksums doesn't exist; download it from the release, or set --checksums FILE"
	name=$(basename "$archive")
	want=$(awk -v name="$name" '$2 == name { print $1 }' "$checksums")
	[ -n "$want" ] || die "$checksums has no checksum for $name"
	got=$(sha256 "$archive")
	[ "$got" = "$want" ] || die "checksum mismatch for $name: got $got, want $want; download it again"
	mkdir "$work/unpacked"
	tar -xzf "$archive" -C "$work/unpacked"
	content=$(echo "$work"/unpacked/*)
fi
[ -f "$content/wasmatrix" ] || die "$source doesn't contain wasmatrix"
[ "$systemd" = no ] || [ -f "$content/deploy/systemd/wasmatrix.service" ] || die "$source doesn't contain the systemd unit"
version=$("$content/wasmatrix" version | head -n 1) || die "the wasmatrix binary in $source doesn't run on this machine ($(platform))"

# put FILE MODE PATH installs a file atomically. A running program keeps using the old file.
put() {
	mkdir -p "$root$(dirname "$3")"
	cp "$1" "$root$3.new.$$"
	chmod "$2" "$root$3.new.$$"
	mv -f "$root$3.new.$$" "$root$3"
	echo "$3" >>"$work/installed"
}

put_all() { # MODE DIR FILES...
	mode=$1 dir=$2
	shift 2
	for file; do
		if [ -f "$file" ]; then put "$file" "$mode" "$dir/$(basename "$file")"; fi
	done
}

put "$content/wasmatrix" 755 "$prefix/bin/wasmatrix"
put_all 644 "$prefix/share/man/man1" "$content"/man/*.1
if [ -d "$content/completions" ]; then
	put "$content/completions/wasmatrix.bash" 644 "$prefix/share/bash-completion/completions/wasmatrix"
	put "$content/completions/wasmatrix.zsh" 644 "$prefix/share/zsh/site-functions/_wasmatrix"
	put "$content/completions/wasmatrix.fish" 644 "$prefix/share/fish/vendor_completions.d/wasmatrix.fish"
fi
put_all 644 "$prefix/share/doc/wasmatrix" "$content/LICENSE" "$content/README.md" "$content/CHANGELOG.md"
put_all 644 "$prefix/share/wasmatrix" "$content/THIRD_PARTY_NOTICES"

unit=/etc/systemd/system/wasmatrix.service
if [ "$systemd" = no ] && [ -f "$root$manifest" ] && grep -qx "$unit" "$root$manifest"; then
	systemd=yes # it was installed with --systemd before
fi
if [ "$systemd" = yes ]; then
	sed "s|/usr/bin/wasmatrix|$prefix/bin/wasmatrix|" "$content/deploy/systemd/wasmatrix.service" >"$work/wasmatrix.service"
	put "$work/wasmatrix.service" 644 "$unit"
	if [ ! -e "$root/etc/wasmatrix/wasmatrix.yaml" ]; then
		put "$content/deploy/wasmatrix.yaml" 644 /etc/wasmatrix/wasmatrix.yaml
		# Don't list it in the manifest: from now on, it belongs to the operator.
		grep -vx /etc/wasmatrix/wasmatrix.yaml "$work/installed" >"$work/kept"
		mv "$work/kept" "$work/installed"
	fi
	if has_systemd; then systemctl daemon-reload; fi
fi

if [ -f "$root$manifest" ]; then # remove files that only the old version had
	while read -r file; do
		grep -qx "$file" "$work/installed" || rm -f "$root$file"
	done <"$root$manifest"
fi
sort -o "$work/installed" "$work/installed"
put "$work/installed" 644 "$manifest"

echo "installed $version as $prefix/bin/wasmatrix"
if [ "$systemd" = yes ]; then
	if has_systemd && systemctl --quiet is-active wasmatrix.service; then
		echo 'the node still runs the old version; to upgrade it, run: systemctl restart wasmatrix'
	else
		echo 'next: edit /etc/wasmatrix/wasmatrix.yaml, then run: systemctl enable --now wasmatrix'
	fi
fi

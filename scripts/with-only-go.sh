#!/usr/bin/env bash
# Usage: with-only-go.sh COMMAND...
#
# Runs a command with the PATH of a new Linux machine: Go, git, make and a few standard tools. CI uses it to
# notice if `make test` or `make demo` begins to need more.
set -euo pipefail

dir=$(cd "$(dirname "$0")/.." && pwd)/bin/.only-go
mkdir -p "$dir"
for program in go git make bash sh env awk basename cat chmod cp cut date dirname echo false getconf grep head ln ls \
	mkdir mknod mktemp mv nice rm sed setpriv sleep sort tail touch tr true uname wc; do
	ln -sf "$(type -P "$program")" "$dir/$program"
done
PATH=$dir exec "$@"

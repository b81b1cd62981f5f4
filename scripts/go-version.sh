#!/bin/sh
# Prints the version of Go that make uses: the toolchain in go.mod, or the user's own Go if that is a
# later patch release of it.
set -eu

pinned=$(sed -n 's/^toolchain //p' "$(dirname "$0")/../go.mod")
series=${pinned%.*}
# Outside of the module, Go doesn't switch to its toolchain.
patch=$(cd / && go env GOVERSION | sed -n "s/^$series\.\([0-9][0-9]*\).*/\1/p")
if [ "${patch:-0}" -gt "${pinned##*.}" ]; then echo "$series.$patch"; else echo "$pinned"; fi

#!/bin/sh
# Usage: sh test.sh [URL]
#
# Checks the running site. The default URL is that of `wasmatrix dev`.
set -eu
site=${1:-http://127.0.0.1:8080}

# expect PATH TEXT fails unless the header or the body of the response contains the text.
expect() {
	response=$(curl --silent --show-error --include "${site%/}$1")
	if ! printf '%s\n' "$response" | grep -qiF "$2"; then
		printf 'FAIL: %s lacks "%s":\n%s\n' "$1" "$2" "$response" >&2
		exit 1
	fi
}

expect / '<h1>'
expect / 'X-Frame-Options: DENY'
expect /about '<h1>About</h1>'
expect /about-us 'Location: /about'
expect /no-such-page '<h1>Not found</h1>'
echo ok

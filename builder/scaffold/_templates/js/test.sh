#!/bin/sh
# Usage: sh test.sh [URL]
#
# Checks the running app, with a note that it deletes again. The default URL is that of `wasmatrix dev`.
set -eu
app=${1:-http://127.0.0.1:8080}

# expect METHOD PATH BODY TEXT fails unless the response, followed by its status, contains the text.
expect() {
	response=$(curl --silent --show-error --write-out ' %{http_code}' --request "$1" \
		--header 'Content-Type: application/json' --data "$3" "${app%/}$2")
	if ! printf '%s\n' "$response" | grep -qF "$4"; then
		printf 'FAIL: %s %s lacks "%s":\n%s\n' "$1" "$2" "$4" "$response" >&2
		exit 1
	fi
}

expect POST /api/notes '{"text": " a test "}' '"text":"a test"} 201'
id=$(printf '%s\n' "$response" | sed 's/.*"id":\([0-9]*\).*/\1/')
expect GET /api/notes '' "{\"id\":$id,\"text\":\"a test\"}"
expect DELETE "/api/notes/$id" '' ' 204'
expect DELETE "/api/notes/$id" '' ' 404'
expect POST /api/notes '{"text": " "}' ' 400'
echo ok

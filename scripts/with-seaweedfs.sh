#!/usr/bin/env bash
# Runs a command while SeaweedFS serves S3 on loopback. Package storetest then uses it in the place
# of its own server.
set -euo pipefail

if ! command -v weed >/dev/null; then
	echo 'the program weed is missing: install SeaweedFS, see https://github.com/seaweedfs/seaweedfs' >&2
	exit 1
fi

ip=127.0.0.1
dir=$(mktemp -d)
cat >"$dir/s3.json" <<'END'
{"identities": [{"name": "tests", "credentials": [{"accessKey": "key-id", "secretKey": "very-secret"}], "actions": ["Admin"]},
  {"name": "writer", "credentials": [{"accessKey": "writer-id", "secretKey": "very-secret"}]}]}
END
# Each server also takes the port that is 10000 higher.
weed server -dir "$dir" -ip $ip -master.telemetry=false -master.port 9433 -master.volumeSizeLimitMB 256 -volume.port 9434 \
	-volume.max 64 -filer.port 9435 -filer.localSocket "$dir/filer.sock" \
	-s3 -s3.config "$dir/s3.json" -s3.port 9436 -s3.port.iceberg 0 -s3.localSocket "$dir/s3.sock" >"$dir/log" 2>&1 &
server=$!
trap 'kill -KILL $server 2>/dev/null; wait $server 2>/dev/null || true; rm -rf "$dir"' EXIT

export WASMATRIX_TEST_S3=http://$ip:9436
put() {
	curl --silent --fail --output /dev/null --max-time 10 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user key-id:very-secret \
		--header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --request PUT --data-binary "$2" "$WASMATRIX_TEST_S3/$1"
}
until put backups '' || true; put backups/ready ready; do
	if ((SECONDS > 120)) || ! kill -0 $server 2>/dev/null; then
		tail -n 20 "$dir/log" >&2
		echo 'SeaweedFS has not started' >&2
		exit 1
	fi
	sleep 0.5
done
put versioned ''
put 'versioned?versioning=' '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
# The second identity gets the manual's policy for a protected backup.
put 'versioned?policy=' "$(sed -n '/^{$/,/^}$/p' "$(dirname "$0")/../docs/reference/break-in.md" |
	sed 's/BUCKET/versioned/g; s|{"Effect"|{"Principal": "arn:aws:iam::*:user/writer", "Effect"|')"
"$@"

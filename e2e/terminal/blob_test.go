//go:build all

package terminal

import "testing"

func TestBlobsAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "echo hello | wasmatrix blob put typed notes/a -", shows: "stored notes/a … 6B … text/plain"},
		line{typed: "wasmatrix blob put typed b.wasm actor.wasm", shows: "application/wasm"},
		line{typed: "wasmatrix blob ls", shows: "BUCKET … typed … blob … 2 … 16"},
		line{typed: "wasmatrix blob ls typed --prefix notes/", shows: "KEY … notes/a"},
		line{typed: "wasmatrix blob get typed notes/a - | tr a-z A-Z", shows: "HELLO"},
		line{typed: "wasmatrix blob get typed b.wasm b && cmp b actor.wasm", shows: "saved b.wasm"},
		line{typed: "wasmatrix blob get typed c c", shows: `there is no blob "c" in bucket "typed"`, code: 1},
		line{typed: "wasmatrix blob put typed c .", shows: "is a directory", code: 1},
		line{typed: "mkdir linked && ln -s ../actor.wasm linked/a && wasmatrix blob put -r typed keys linked",
			shows: "a is a link … nothing was stored", code: 1},
		line{typed: "AWS_ACCESS_KEY_ID=k AWS_SECRET_ACCESS_KEY=s AWS_SESSION_TOKEN=t wasmatrix blob move s3://bucket/x " +
			"--s3-endpoint http://127.0.0.1:1 </dev/null", shows: "temporary credentials … add --yes", code: 1},
		line{typed: "wasmatrix blob put typed/c c actor.wasm", shows: "invalid bucket", code: 2},
		line{typed: "wasmatrix blob put typed c actor.wasm --metadata 'a b=1'", shows: "invalid name", code: 1},
		line{typed: "wasmatrix blob ls typed --provider kv", shows: "this needs type blob", code: 1},
		line{typed: "wasmatrix blob rm typed notes/a", shows: "deleted notes/a"},
		line{typed: "wasmatrix blob rm typed notes/a", shows: "wasmatrix blob ls typed", code: 1},
	)
}

//go:build all

package terminal

import "testing"

func TestTyposInPermissionsAreErrors(t *testing.T) {
	t.Parallel()
	const wrong = `unknown permission "kv:wirte" … use one of kv:read, kv:write, kv:delete, kv:bucket:NAME`
	newUser(t).types(
		line{typed: "wasmatrix run --name granted --capability kv=kv:read,kv:write actor.wasm -- forever", shows: "running"},
		line{typed: "wasmatrix capability grant granted kv=kv:wirte", shows: wrong, code: 1},
		line{typed: "wasmatrix capability revoke granted kv=kv:wirte", shows: wrong, code: 1},
		line{typed: "wasmatrix capability revoke granted http=kv:read", shows: "use one of http:request", code: 1},
		line{typed: "wasmatrix capability revoke granted vk", shows: `no provider has the id "vk"`, code: 1},
		line{typed: "wasmatrix capability revoke granted kv:write", shows: "want ID=PERMISSION", code: 2},
		line{typed: "wasmatrix capability ls granted", shows: "PERMISSIONS kv … kv:read,kv:write"},
	)
}

func TestRevokingAgainIsHarmless(t *testing.T) {
	t.Parallel()
	const revoke = "wasmatrix capability revoke revoked kv=kv:write http"
	newUser(t).types(
		line{typed: "wasmatrix run --name revoked --capability kv=kv:read,kv:write actor.wasm -- forever"},
		line{typed: "wasmatrix capability grant revoked http=http:request"},
		line{typed: revoke, shows: "PERMISSIONS kv … kv:read"},
		line{typed: revoke, shows: "note: revoked doesn't have kv=kv:write, so nothing was revoked … kv:read"},
		line{typed: "wasmatrix capability revoke revoked messaging", shows: "note: revoked doesn't have messaging"},
	)
}

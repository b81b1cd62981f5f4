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

// The command succeeded, and the guest still reached the host.
func TestRevokingOneHostOfAWildcardFails(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix run --name wide --capability 'http=http:request,http:domain:*.shop.test' actor.wasm -- forever"},
		line{typed: "wasmatrix capability revoke wide http=http:domain:pay.shop.test", shows: "may allow the same", code: 1},
	)
}

// Changing a backend hid the provider's data without a word.
func TestChangingABackendNamesTheDataThatStaysBehind(t *testing.T) {
	t.Parallel()
	const update, get = "wasmatrix provider update moving --backend ", "wasmatrix kv get --provider moving carts a"
	u := newUserAt(t, product.Form(t, 1).Any()) // other tests count the providers
	u.types(
		line{typed: "wasmatrix provider start kv --id moving"},
		line{typed: "wasmatrix kv put --provider moving carts a --value kept"},
	)
	x := u.starts(update + "memory:")
	enter(x, "[y/N]", "n\r")
	x.Exited()
	u.types(
		line{typed: get, shows: "kept"},
		line{typed: update + "memory: </dev/null", shows: "no data is copied … carts (keys … add --yes", code: 1},
		line{typed: get, shows: "kept"},
		line{typed: update + "memory: --yes", shows: "no data is copied"},
		line{typed: update + "raft: --yes", shows: "deletes them"},
		line{typed: get, shows: "kept"},
		line{typed: "wasmatrix provider stop moving"},
		line{typed: "wasmatrix provider start kv --id moving --backend memory: --yes", shows: "carts (keys"},
	)
}

//go:build all

package terminal

import "testing"

func TestRemovingAModuleNamesAllThatNeedIt(t *testing.T) {
	t.Parallel()
	const remove = "wasmatrix module rm $(sha256sum <own.wasm | head -c 64)"
	newUser(t).types(
		line{typed: "cat actor.wasm >own.wasm; printf '\\0\\003\\001ow' >>own.wasm"}, // a custom section changes the hash
		line{typed: "wasmatrix run --name owner own.wasm -- forever", shows: "running"},
		line{typed: "wasmatrix run --name ender own.wasm -- forever && wasmatrix stop ender", shows: "stopped"},
		line{typed: remove, shows: "used by 1 live instances: owner (…); stop them first; … 1 ended instances: ender (", code: 1},
		line{typed: "wasmatrix update owner actor.wasm", shows: "running"},
		line{typed: remove, shows: "rollback of 1 instances: owner (", code: 1},
	)
}

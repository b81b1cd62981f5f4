//go:build all

package terminal

import "testing"

func TestSecretsAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: `printf '\357\273\277-a b\r\n' | wasmatrix secret set typed`, shows: "NAME … typed … 0/0"},
		line{typed: "wasmatrix secret set typed -- '-a b'", shows: "has this value already"},
		line{typed: "echo '-a b' >typed.txt; wasmatrix secret set typed @typed.txt", shows: "has this value already"},
		line{typed: "wasmatrix run --attach --name typed --secret A=typed actor.wasm -- env A", shows: "-a b"},
		line{typed: "wasmatrix run --secret A=typed --env A=1 actor.wasm", shows: "both --env and --secret", code: 1},
		line{typed: "wasmatrix secret set typed -x7", shows: "unknown flag; … write -- before it", code: 2},
		line{typed: "wasmatrix secret set typed @x7", shows: "can't read the file after @: no such file", code: 2},
		line{typed: "wasmatrix secret set typed=x7", shows: "with a space", code: 2},
		line{typed: "wasmatrix secret set typed ''", shows: "is empty", code: 1},
		line{typed: `printf 'a\377' | wasmatrix secret set typed -`, shows: "base64", code: 1},
		line{typed: "yes | wasmatrix secret set typed -", shows: "longer than 64 KiB", code: 1},
		line{typed: "wasmatrix secret rm typed", shows: "typed removed"},
		line{typed: "wasmatrix secret rm typed", shows: `there is no secret "typed"`, code: 1},
	)
}

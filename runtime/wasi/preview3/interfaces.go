package preview3

import (
	_ "embed" // for the types

	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

//go:embed interfaces.wasm
var types []byte

// Interfaces returns WASI 0.3, for [world.NewHost].
func Interfaces() world.Interfaces {
	return world.Interfaces{Types: types, Functions: []world.Functions{
		cliFunctions, fileFunctions, socketFunctions, httpFunctions,
	}}
}

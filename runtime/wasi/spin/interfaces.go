package spin

import (
	_ "embed" // for the types

	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

//go:embed interfaces.wasm
var types []byte

// Interfaces returns Spin's interfaces, for [world.NewHost].
func Interfaces() world.Interfaces {
	return world.Interfaces{Types: types, Functions: []world.Functions{
		sqliteFunctions, sqlServerFunctions(), keyValueFunctions(), variableFunctions, redisFunctions(), absentFunctions,
	}}
}

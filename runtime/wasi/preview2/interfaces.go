package preview2

import (
	_ "embed" // for the types

	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

//go:embed interfaces.wasm
var types []byte

// Interfaces returns WASI 0.2 and the proposed interfaces, for [world.NewHost].
func Interfaces() world.Interfaces {
	return world.Interfaces{Types: types, Functions: []world.Functions{
		stdioFunctions, timeFunctions, pollFunctions, streamFunctions, fileStreamFunctions, socketFunctions, lookupFunctions,
		requestFunctions, responseFunctions, serverFunctions, incomingFunctions, candidateFunctions,
		keyValueFunctions, configFunctions, messagingFunctions, blobStoreFunctions, blobValueFunctions, queueFunctions,
	}}
}

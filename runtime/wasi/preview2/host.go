package preview2

import (
	_ "embed" // for the interfaces
	"sync"

	"github.com/wasmatrix/wasmatrix/runtime/component"
)

//go:embed interfaces.wasm
var interfaces []byte

//go:embed interfaces3.wasm
var interfaces3 []byte

//go:embed spin.wasm
var spin []byte

// Host returns what components can import.
var Host = sync.OnceValues(func() (*component.Host, error) {
	return NewHost(
		Interfaces{interfaces, []Functions{
			stdioFunctions, timeFunctions, pollFunctions, streamFunctions, fileStreamFunctions, socketFunctions, lookupFunctions,
			requestFunctions, responseFunctions, serverFunctions, incomingFunctions,
			keyValueFunctions, configFunctions, messagingFunctions,
		}},
		Interfaces{interfaces3, []Functions{cliFunctions3, fileFunctions3, socketFunctions3, httpFunctions3}},
		Interfaces{spin, []Functions{sqliteFunctions, sqlServerFunctions()}},
	)
})

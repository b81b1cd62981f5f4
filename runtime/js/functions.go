package js

import (
	"github.com/wasmatrix/wasmatrix/runtime/js/bindings"
	"github.com/wasmatrix/wasmatrix/runtime/js/child"
	"github.com/wasmatrix/wasmatrix/runtime/js/compression"
	"github.com/wasmatrix/wasmatrix/runtime/js/crypto"
	"github.com/wasmatrix/wasmatrix/runtime/js/encoding"
	jsfs "github.com/wasmatrix/wasmatrix/runtime/js/fs"
	jshtml "github.com/wasmatrix/wasmatrix/runtime/js/html"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/intl"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	jsnet "github.com/wasmatrix/wasmatrix/runtime/js/net"
	"github.com/wasmatrix/wasmatrix/runtime/js/node"
	"github.com/wasmatrix/wasmatrix/runtime/js/nodehttp"
	jsobjects "github.com/wasmatrix/wasmatrix/runtime/js/objects"
	"github.com/wasmatrix/wasmatrix/runtime/js/process"
	"github.com/wasmatrix/wasmatrix/runtime/js/project"
	"github.com/wasmatrix/wasmatrix/runtime/js/sharp"
	"github.com/wasmatrix/wasmatrix/runtime/js/sqlite"
	"github.com/wasmatrix/wasmatrix/runtime/js/url"
	"github.com/wasmatrix/wasmatrix/runtime/js/vm"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
	jswebsocket "github.com/wasmatrix/wasmatrix/runtime/js/websocket"
)

// parts has the Go functions of each part of the library.
var parts = []native.Functions{
	coreFunctions,
	compression.Functions,
	encoding.Functions,
	url.Functions,
	crypto.Functions,
	jshttp.Functions,
	jswebsocket.Functions,
	bindings.Functions,
	bindings.Overlapping,
	node.Functions,
	intl.Functions,
	process.Functions,
	child.Functions,
	project.Functions,
	vm.Functions,
	jsnet.Functions,
	nodehttp.Functions,
	jsfs.Functions,
	sharp.Functions,
	sqlite.Functions,
	wasm.Functions,
	jshtml.Functions,
	jsobjects.Functions,
	gateFunctions,
}

// gathering has the functions that a script may call while requests of its bindings wait to run
// together. They make such requests, or have no effect that could depend on one.
var gathering = func() map[string]bool {
	names := map[string]bool{
		"bindingGranted": true, "clock": true, "environment": true, "httpHeaders": true, "mapStack": true, "print": true,
		"requestTicks": true, "settings": true, "wakeAfter": true,
	}
	for _, part := range []native.Functions{
		bindings.Overlapping, crypto.Functions, encoding.Functions, intl.Functions, node.Functions, url.Functions,
	} {
		for name := range part {
			names[name] = true
		}
	}
	return names
}()

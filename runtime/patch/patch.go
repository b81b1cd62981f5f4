package patch

import (
	"runtime/debug"

	"github.com/tetratelabs/wazero"
)

// ModFile replaces go.mod in builds with the patch. `make` creates it, relative to the repository.
const ModFile = "bin/.patched/go.mod"

// Name returns the name of the patch that this binary has, or "" if it has the stock compiler.
func Name() string {
	if patched, ok := wazero.NewRuntimeConfig().(interface{ Patch() string }); ok {
		return patched.Patch()
	}
	return ""
}

// Compiler returns the version of wazero in this binary, followed by "+" and the name of the patch
// if it has one. The version is "unknown" if the binary was built without modules.
func Compiler() string {
	version := "unknown"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, d := range info.Deps {
			if d.Path == "github.com/tetratelabs/wazero" {
				version = d.Version
			}
		}
	}
	if name := Name(); name != "" {
		return version + "+" + name
	}
	return version
}

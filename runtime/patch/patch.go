package patch

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"runtime/debug"
	"sync"

	"github.com/tetratelabs/wazero"
)

// ModFile replaces go.mod in builds with the patch. `make` creates it, relative to the repository.
const ModFile = "bin/.patched/go.mod"

//go:embed wazero/*.patch
var series embed.FS

// Name identifies the patches that this binary has, or is "" if it has the stock compiler. Caches
// of compiled code depend on it.
var Name = sync.OnceValue(func() string {
	if _, patched := wazero.NewRuntimeConfig().(interface{ Patched() }); !patched {
		return ""
	}
	sum := sha256.New()
	files, _ := series.ReadDir("wazero") // it is embedded
	for _, f := range files {
		text, _ := series.ReadFile("wazero/" + f.Name())
		sum.Write(text)
	}
	return hex.EncodeToString(sum.Sum(nil)[:4])
})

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

package js

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Sources has the library's files.
var Sources = sources

// HostFunctions has the names of the functions that the node offers.
var HostFunctions []string

// In these tests, scripts find the functions in the global testHost, together with a few others.
func init() { //nolint:gochecknoinits // it must come before the first guest
	for _, f := range hostFunctions {
		HostFunctions = append(HostFunctions, f.name)
	}
	hostFunctions = append(hostFunctions,
		hostFunction{"echo", func(c *native.Call) (any, error) { return c.Args, nil }},
		hostFunction{"echoLater", func(c *native.Call) (any, error) {
			text := c.Text(0)
			return native.Later(func(ctx context.Context) (any, error) {
				switch text {
				case "never":
					<-ctx.Done()
				case "large":
					return make([]byte, 5<<20), nil
				case "fail":
					return nil, native.Errorf("DataError", "as ordered")
				case "panic":
					panic(errors.New("as ordered"))
				}
				return text, nil
			}), nil
		}})
	for _, l := range []*library{usualLibrary, extendedLibrary, processLibrary} {
		source, err := l.source()
		l.source = func() ([]byte, error) { return append([]byte("globalThis.testHost = __host;"), source...), err }
	}
}

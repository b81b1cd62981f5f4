package runtime

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Description says what a stored file is. Only components have imports and exports here.
type Description struct {
	Kind             string // module, handler, component or files
	Imports, Exports []string
	// MayListen says that a component imports a function to listen on a port. C libraries may link
	// one into any program that has sockets.
	MayListen bool
	// IsBundle says that a component contains its dependencies.
	IsBundle bool
	// LocksFiles says that a module asks its node for the locks of files.
	LocksFiles bool
}

// The kinds of files that the cluster stores.
const (
	KindModule    = "module"
	KindHandler   = "handler" // a module that answers HTTP requests
	KindComponent = "component"
	KindFiles     = "files"
)

// HandlesHTTP reports whether a component exports a handler of wasi:http.
func (d Description) HandlesHTTP() bool {
	return d.exports("wasi:http/incoming-handler") || d.exports("wasi:http/handler")
}

// exports reports whether a component exports any version of an interface.
func (d Description) exports(name string) bool {
	return slices.ContainsFunc(d.Exports, func(e string) bool { return strings.HasPrefix(e, name+"@") })
}

// OnlyHandlesHTTP reports whether the module answers HTTP requests, and can't run as a command.
func (d Description) OnlyHandlesHTTP() bool {
	return d.Kind == KindHandler || d.HandlesHTTP() && !d.exports("wasi:cli/run")
}

// Describe reads only the parts of a file that it needs.
func Describe(file io.ReaderAt, size int64) (Description, error) {
	start := make([]byte, min(size, 512))
	if _, err := file.ReadAt(start, 0); err != nil {
		return Description{}, fmt.Errorf("describe a module: %w", err)
	}
	switch {
	case files.IsImage(start):
		return Description{Kind: KindFiles}, nil
	case !isComponent(start):
		return describeCore(file, size)
	}
	imports, exports, err := component.ReadInterface(file, size)
	if err != nil {
		return Description{}, err //nolint:wrapcheck // it explains itself
	}
	types, err := component.ReadSections(file, size, sectionTypes)
	listens := slices.ContainsFunc(types, func(s component.Section) bool {
		return bytes.Contains(s.Body, []byte("]tcp-socket.start-listen")) || bytes.Contains(s.Body, []byte("]tcp-socket.listen"))
	})
	what := Description{Kind: KindComponent, Imports: imports, Exports: exports, MayListen: listens}
	what.IsBundle = component.IsBundle(start)
	return what, err //nolint:wrapcheck // likewise
}

// The ids of the sections with a core module's imports and exports, and with a component's types.
const sectionImport, sectionExport, sectionTypes = 2, 7, 7

func describeCore(file io.ReaderAt, size int64) (Description, error) {
	sections, err := component.ReadSections(file, size, sectionExport)
	if err != nil {
		return Description{}, err //nolint:wrapcheck // it explains itself
	}
	kind := KindModule
	for _, s := range sections {
		handles := hasFunction(s.Body, handleFunction) || bytes.Contains(s.Body, []byte("wasi:http/incoming-handler@"))
		if handles && !hasFunction(s.Body, startFunction) {
			kind = KindHandler
		}
	}
	imports, err := component.ReadSections(file, size, sectionImport)
	locks := slices.ContainsFunc(imports, func(s component.Section) bool { return hasFunction(s.Body, fileLockFunction) })
	return Description{Kind: kind, LocksFiles: locks}, err //nolint:wrapcheck // likewise
}

// hasFunction reports whether a section of imports or exports contains a function's name. It
// doesn't decode the section.
func hasFunction(section []byte, function string) bool {
	entry := append([]byte{byte(len(function))}, function...)
	return bytes.Contains(section, append(entry, meter.KindFunction))
}

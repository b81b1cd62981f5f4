package jsbuild

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// lackingExports are the names of Node.js that packages import, but that handlers don't have. The
// bundle defines only those, so other apps don't pay for them.
type lackingExports []lackingExport

type lackingExport struct{ module, name string }

// addFrom reports whether some errors name further exports.
func (l *lackingExports) addFrom(errors []api.Message) bool {
	before := len(*l)
	for _, m := range errors {
		match := noExport.FindStringSubmatch(m.Text)
		if match == nil || m.Location == nil || !isInPackage("/"+m.Location.File) {
			continue
		}
		e := lackingExport{match[1], match[2]}
		if names, _ := script.ProcessExports(e.module); slices.Contains(names, e.name) && !slices.Contains(*l, e) {
			*l = append(*l, e)
		}
	}
	return len(*l) > before
}

// source returns the lines that follow those of [bundler.importedSource].
func (l *lackingExports) source(module string) string {
	var source strings.Builder
	for _, e := range *l {
		if e.module != module {
			continue
		}
		value := "builtIn." + e.name
		if script.IsFunctionOfNode(module, e.name) {
			value += fmt.Sprintf(" ?? function () { throw new Error('wasmatrix lacks %s of %s in handlers') }", e.name, module)
		}
		fmt.Fprintf(&source, "const $%s = %s;\nexport { $%[1]s as %[1]s };\n", e.name, value)
	}
	return source.String()
}

func (l *lackingExports) notes() []string {
	if len(*l) == 0 {
		return nil
	}
	names := make([]string, len(*l))
	for n, e := range *l {
		names[n] = e.name + " of " + e.module
	}
	return []string{"packages import " + strings.Join(names, ", ") + ", which handlers may lack; " +
		"a missing function throws if it is called, and other missing values are undefined"}
}

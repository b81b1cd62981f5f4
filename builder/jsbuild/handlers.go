package jsbuild

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

var (
	defaultExport = regexp.MustCompile(`([\w$]+) as default\b`)
	// openEnded matches the properties of an object that can stand for any others.
	openEnded = regexp.MustCompile(`(?m)^  (\.\.\.|(async |get )?\*?\[|"?__proto__)`)
)

// LacksHandler reports whether a bundle surely has no handler with a name, such as "queue". It runs
// nothing. So it knows that only if the name occurs nowhere, or if the default export is an object
// literal that nothing else uses.
func LacksHandler(bundle []byte, handler string) bool {
	if !bytes.Contains(bundle, []byte(handler)) {
		return !mentions(bundle, "Proxy", "httpServerHandler")
	}
	end := bytes.LastIndex(bundle, []byte("export{"))
	m := defaultExport.FindSubmatch(bundle[max(end, 0):])
	if m == nil || bytes.Count(bundle, m[1]) != 2 {
		return false
	}
	start := bytes.Index(bundle, []byte("var "+string(m[1])+"={"))
	if start < 0 || start > end {
		return false
	}
	// esbuild has no API for syntax trees. But it prints each property of an object that begins with
	// a newline at the start of a line, after two spaces.
	printed := api.Transform(strings.Replace(string(bundle[start:end]), "={", "={\n", 1), api.TransformOptions{
		Supported: map[string]bool{"template-literal": false},
	})
	_, rest, _ := strings.Cut(string(printed.Code), "var "+string(m[1])+" = {")
	properties, after, _ := strings.Cut(rest, "\n}")
	return strings.HasPrefix(after, ";") && !openEnded.MatchString(properties) &&
		!regexp.MustCompile(`(?m)^  (async |get )?"?`+handler+`\b`).MatchString(properties)
}

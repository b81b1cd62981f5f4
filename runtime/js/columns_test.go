package js_test

import (
	"fmt"
	"strings"
	"testing"

	esbuild "github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// After a pattern or a template with other characters than ASCII, stack traces named later lines.
func TestStackTracesNameTheRightLineOfMinifiedCode(t *testing.T) {
	wide, source := strings.Repeat("ü語😀", 500), ""
	var want []string
	for n, before := range []string{
		"/" + wide + "/u", "String.raw`" + wide + "`", "String.raw`a\n" + wide + "`", "`a\nb${1}\n\n`", "[(a = `\n\n`) => a]",
		"String.raw`a\\\n" + wide + "`", "String.raw`a\u2028b`",
	} {
		source += fmt.Sprintf("globalThis.a = %s;\nfunction f%d() {\nreturn new Error();\n", before, n)
		want = append(want, fmt.Sprintf("f%d (a.js:%d:", n, strings.Count(source, "\n")+strings.Count(source, "\u2028")))
		source += "}\n"
	}
	source += "export default { scheduled() { for (const f of [f0, f1, f2, f3, f4, f5, f6]) console.log(f().stack) } }"
	built := esbuild.Transform(source, esbuild.TransformOptions{
		MinifyWhitespace: true, Sourcemap: esbuild.SourceMapExternal, Sourcefile: "a.js",
	})
	_, output := run(t.Context(), jstest.Start(t, jstest.App{Script: &script.Script{Source: built.Code, SourceMap: built.Map}}))
	for _, frame := range want {
		if !strings.Contains(output, frame) {
			t.Fatalf("want %s in\n%s", frame, output)
		}
	}
}

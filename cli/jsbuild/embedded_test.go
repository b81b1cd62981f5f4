package jsbuild_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestProjectCompilesOnlyTheBytesThatTheDeployHasFound(t *testing.T) {
	t.Parallel()
	embed := func(module string) string {
		return "module.exports = Buffer.from('" + base64.StdEncoding.EncodeToString([]byte(module)) + "', 'base64')"
	}
	all := files{
		"a.js": `const bytes = require('./found'), computed = 'undici/lib/llhttp/llhttp-wasm';
			console.log(WebAssembly.Module.exports(new WebAssembly.Module(require(computed)))[0].name);
			console.log(WebAssembly.validate(bytes), WebAssembly.validate(require('./damaged')));
			WebAssembly.instantiate(bytes).then(({ instance }) => console.log(instance.exports.f(0)))
				.then(() => WebAssembly.compile(bytes.subarray(0, 8))).catch((error) => console.log(error.name))`,
		"found.js": embed(jstest.SmallModule), "damaged.js": embed(jstest.SmallModule[:30]),
		"node_modules/undici/lib/llhttp/llhttp-wasm.js": embed(strings.Replace(jstest.SmallModule, "f", "u", 1)),
	}
	if got := runProject(t, asProject(t, "a.js", all), all); got != "u true false 1 CompileError" {
		t.Errorf("got %q", got)
	}
}

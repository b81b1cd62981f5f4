package jsbuild_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestDeployCompilesTheBytesThatItFinds(t *testing.T) {
	t.Parallel()
	embed := func(module string) string {
		return "module.exports = Buffer.from('" + base64.StdEncoding.EncodeToString([]byte(module)) + "', 'base64')"
	}
	all := files{
		"a.js": `const bytes = require('./found'), computed = 'undici/lib/llhttp/llhttp-wasm';
			console.log(WebAssembly.Module.exports(new WebAssembly.Module(require(computed)))[0].name);
			console.log(WebAssembly.validate(bytes), WebAssembly.validate(require('./damaged')));
			WebAssembly.instantiate(bytes).then(({ instance }) => console.log(instance.exports.f(0)))
				.then(() => WebAssembly.compile(bytes.subarray(0, 9))).catch((error) => console.log(error.name))`,
		"found.js": embed(jstest.SmallModule), "damaged.js": embed(jstest.SmallModule[:30]),
		"node_modules/undici/lib/llhttp/llhttp-wasm.js": embed(strings.Replace(jstest.SmallModule, "f", "u", 1)),
	}
	if found := len(build(t, asProject(t, "a.js", all)).Script.Imported); found != 2 {
		t.Errorf("the deploy has found %d modules, want 2", found)
	}
	if got := runProject(t, asProject(t, "a.js", all), all); got != "u true false 1 CompileError" {
		t.Errorf("got %q", got)
	}
}

func TestProjectCompilesBytesWithinLimits(t *testing.T) {
	t.Parallel()
	const start = `const bytes = require('fs').readFileSync('code.bin');
		const withSection = (size) => Buffer.concat([bytes,
			Buffer.of(0, size & 127 | 128, size >> 7 & 127 | 128, size >> 14 & 127 | 128, size >> 21), Buffer.alloc(size)]);
		process.on('uncaughtException', (error) => console.log(error.name, error.message));`
	for source, want := range map[string]string{
		`for (let n = 0; n < 200; n++) new WebAssembly.Module(bytes);
		console.log(new WebAssembly.Instance(new WebAssembly.Module(bytes)).exports.f(0))`: "1",
		"new WebAssembly.Module(bytes.subarray(0, 20))":             "CompileError the script can't import this module",
		"for (let n = 0; ; n++) WebAssembly.validate(Buffer.of(n))": "has compiled 128 modules of WebAssembly, which is the limit",
		"new WebAssembly.Module(withSection(70 << 20))":             "needs 280 MiB for its code: raise --memory",
	} {
		all := files{"a.js": start + source, "code.bin": jstest.SmallModule}
		if got := runProject(t, asProject(t, "a.js", all), all); !strings.Contains(got, want) || len(got) > 200 {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}

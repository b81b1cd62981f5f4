package jsbuild

import (
	"bytes"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Globals need no import, so only the text of a bundle shows which of them it may use.

// mentionedModules returns the parts of the larger library that a bundle needs for them.
func mentionedModules(source []byte) (modules []string) {
	for module, texts := range map[string][]string{
		script.HTMLRewriter:    {"HTMLRewriter"},
		script.WebSocketClient: {"new WebSocket(", ".webSocket", "{webSocket}", ".WebSocket(", "=WebSocket;", "return WebSocket"},
		script.Loopbacks:       {"ctx.exports", "Ctx.exports", "context.exports", "$exports=", "$withE"},
		script.Objects:         {"$WorkerEntrypoint=", ".WorkerEntrypoint"},
		script.AsyncHooks:      {"$withE"},
	} {
		if mentions(source, texts...) {
			modules = append(modules, module)
		}
	}
	return modules
}

func mentions(source []byte, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(source, []byte(text)) })
}

const compilesBytes = "the app or a package mentions WebAssembly, but imports no .wasm file; " +
	"only a project can compile bytes, so that code throws if it runs"

// mentionedTrouble returns notes on code that fails or crawls if it runs. Packages may have a
// fallback.
func mentionedTrouble(s *script.Script) (notes []string) {
	for _, name := range []string{"Intl.DisplayNames", "Intl.DurationFormat"} {
		if mentions(s.Source, "new "+name) {
			notes = append(notes, "the app or a package mentions "+name+", which nodes lack; that code throws if it runs")
		}
	}
	compiles := mentions(s.Source, "WebAssembly.compile", "WebAssembly.instantiate", "new WebAssembly.Module")
	if compiles && s.Imported == nil && !s.Settings.Project {
		notes = append(notes, compilesBytes)
	}
	for _, lacking := range [][2]string{
		{"ctx.facets", "facets of Durable Objects"}, {"$RpcTarget=", "RpcTarget as the argument or result of a call"},
		{".getBookmarkForTime(", "bookmarks of Durable Objects"}, {".jurisdiction(", "jurisdictions"},
	} {
		if mentions(s.Source, lacking[0]) {
			notes = append(notes, "the app or a package may use "+lacking[1]+", which nodes lack; that code throws if it runs")
		}
	}
	for _, differing := range [][2]string{
		{"chmod", "files have no modes, so chmod has no effect"}, {".isProxy(", "util.types.isProxy is always false"},
		{"eventLoopUtilization(", "eventLoopUtilization is always 0"}, {"BROTLI_PARAM_QUALITY", "Brotli's quality is at most 6"},
	} {
		if s.Settings.Node && mentions(s.Source, differing[0]) {
			notes = append(notes, "the app or a package may notice that "+differing[1])
		}
	}
	if !s.Settings.Project && mentions(s.Source, "decodeBase64AsWasm") {
		notes = append(notes, `Prisma's client compiles from bytes; set runtime = "workerd" in its generator, or deploy a project`)
	}
	if mentions(s.Source, "Invalid salt revision") {
		notes = append(notes, "an earlier build has copied bcryptjs into the app, where a password takes seconds; "+
			"mark that package as external there, and it gets the node's fast version")
	}
	return notes
}

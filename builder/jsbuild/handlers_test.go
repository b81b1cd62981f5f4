package jsbuild_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
)

func TestHandlerIsMissingOnlyIfThatIsCertain(t *testing.T) {
	for source, lacks := range map[string]bool{
		"export default { scheduled() {} }":                                              true,
		"export default { async scheduled() { await fetch(`\n  fetch`, { fetch }) } }":   true,
		"export default class { queue() {} }":                                            true,
		"export default { scheduled() { f(`\n};`) }, async fetch() {} }":                 false,
		"export default { 'fetch': app.handle }":                                         false,
		"const fetch = () => {}; export default { fetch }":                               false,
		"export default { get fetch() {} }":                                              false,
		"const base = { fetch() {} }; export default { ...base, queue() {} }":            false,
		"const key = 'fetch'; export default { [key]() {} }":                             false,
		"const app = {}; app.fetch = () => {}; export default app":                       false,
		"const app = { queue() {} }; app.fetch = () => {}; export { app as default }":    false,
		"import { httpServerHandler as h } from 'cloudflare:node'; export default h(1)":  false,
		"export default { a: { fetch() {} } }.a":                                         false,
		"export default new Proxy({}, { get: () => () => new Response() })":              false,
		"addEventListener('fetch', (event) => event.respondWith(new Response('older')))": false,
	} {
		bundle := build(t, project(t, files{"src/index.ts": source})).Script.Source
		if got := jsbuild.LacksHandler(bundle, "fetch"); got != lacks {
			t.Errorf("%s: got %t for %s", source, got, bundle)
		}
	}
}

func TestHugeImportIsRefusedByName(t *testing.T) {
	o := project(t, files{"src/index.ts": "import text from './big.txt'; export default { text }", "src/big.txt": ""})
	if err := os.Truncate(filepath.Join(filepath.Dir(o.Entry), "big.txt"), 300<<20); err != nil {
		t.Fatal(err)
	}
	if _, err := jsbuild.Build(t.Context(), o); err == nil || !strings.Contains(err.Error(), "src/big.txt has 300 MiB") {
		t.Errorf("got %v", err)
	}
}

package jsbuild_test

import (
	"strings"
	"testing"
)

func TestPackageOfAHandlerLoadsAlthoughItImportsAMissingName(t *testing.T) {
	t.Parallel()
	result := build(t, project(t, files{
		"src/index.ts": prints("import { use, win32 } from 'p'", "await use().catch(String), typeof win32"),
		"node_modules/p/index.js": `import { MIMEType, parseArgs, promisify } from 'node:util'; export { win32 } from 'node:path';
			globalThis.Type = class extends MIMEType {}; export const use = promisify(parseArgs)`,
	}))
	const want = `["Error: wasmatrix lacks parseArgs of node:util in handlers","undefined"]`
	if got := output(t, result); !strings.Contains(got, want) || !strings.Contains(strings.Join(result.Notes, ""), "win32 of") {
		t.Errorf("got %s, with the notes %q", got, result.Notes)
	}
}

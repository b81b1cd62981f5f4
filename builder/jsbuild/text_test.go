package jsbuild_test

import (
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
)

func inUTF16(t *testing.T, order unicode.Endianness, text string) string {
	t.Helper()
	encoded, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	o := project(t, files{
		"src/My App.TS": "\uFEFF#!/usr/bin/env node\r\n" + prints(
			"import a from './a'; import b from './b.JSON'; import c from './c.TXT';\r\nconst d: string = `1\r\n2`", "a, b, c, d"),
		"src/a.ts":   inUTF16(t, unicode.LittleEndian, "export { default } from './e'"),
		"src/e.ts":   inUTF16(t, unicode.LittleEndian, "export default 'ü' as string"),
		"src/b.JSON": inUTF16(t, unicode.BigEndian, `["😀"]`),
		"src/c.TXT":  inUTF16(t, unicode.LittleEndian, "é"),
	})
	if o.Entry = filepath.Join(dirOf(o), "src", "My App.TS"); !jsbuild.Is(o.Entry) {
		t.Errorf("%s is not taken for source", o.Entry)
	}
	if got, want := output(t, build(t, o)), `["ü",["😀"],"é","1\n2"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOtherEncodingsAreNamed(t *testing.T) {
	const app = "export default {}"
	for _, all := range []files{
		{"src/index.ts": inUTF16(t, unicode.LittleEndian, app)[2:]},
		{"src/index.ts": app, "tsconfig.json": inUTF16(t, unicode.LittleEndian, "{}")},
	} {
		if _, err := jsbuild.Build(t.Context(), project(t, all)); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("%q gives the error %v", all, err)
		}
	}
	notes := build(t, project(t, files{"src/index.ts": "\nexport default { name: 'J\xfcrgen' }"})).Notes
	if len(notes) != 1 || !strings.Contains(notes[0], "index.ts:2:1: this line is not in UTF-8") {
		t.Errorf("Latin-1 gives the notes %q", notes)
	}
}

func TestAbsentAPIsGetANote(t *testing.T) {
	const app = "export default { fetch: () => [new Intl.DisplayNames(), WebAssembly.compile(), typeof HTMLRewriter] }"
	notes := build(t, project(t, files{"src/index.ts": app})).Notes
	if len(notes) != 2 || !strings.Contains(notes[0], "Intl.DisplayNames") || !strings.Contains(notes[1], "imports no .wasm") {
		t.Errorf("the notes are %q", notes)
	}
}

package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestExpressionsSelectTests(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GOFLAGS", "-tags=all")
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"go.mod":          "module m",
		"busy/a_test.go":  "package busy\n// It waits.\n//\n//test:long\nfunc TestA() { <-c }\nfunc TestB() {}\nfunc TestMain() {}",
		"busy/c_test.go":  "//go:build all\n\n//test:alone\n\npackage busy\nfunc FuzzC() {}",
		"calm/doc.go":     "//test:norace\n\npackage calm",
		"calm/a_test.go":  "package calm\nfunc TestA() {}",
		"typo/a_test.go":  "package typo\n//test:lang\nfunc TestA() {}",
		"stray/a_test.go": "package stray\n//test:long\n\nfunc TestA() {}",
	} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(".", files); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"long ./calm ./busy":         "-run ^(TestA)$ m/busy",
		"!long ./busy":               "-skip ^(TestA)$ m/busy",
		"!long ./calm ./busy":        "m/calm m/busy",
		"!long&&!alone ./busy":       "-run ^(TestB)$ m/busy",
		"alone&&all ./busy":          "-run ^(FuzzC)$ m/busy",
		"norace&&pure ./busy ./calm": "m/calm",
		"pure ./busy":                "no test in",
		"!lang ./busy":               "lang is no group",
		"!long ./typo":               "names no group",
		"!long ./stray":              "belongs directly above a test",
	} {
		if got, err := run(strings.Fields(args)); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %q and %v, want %q", args, got, err, want)
		}
	}
}

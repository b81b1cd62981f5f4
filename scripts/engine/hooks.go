package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// hook lets a function of the engine call a short path. It stands above the path's function:
//
//	//@ js_object_keys 3fa2c1 after "an optional text that occurs once in that function"
//	//@     SHORTCUT(plain_keys(ctx, argv[0]));
//	static JSValue plain_keys(JSContext *ctx, JSValueConst object) {
//
// The code goes before or after the text, or else at the start of the function. The digits begin
// the checksum of the function's source. So a new version of the engine fails to build until
// someone has compared the changed functions with their paths.
type hook struct {
	subject       string // the name of its file, without .c
	function, sum string
	side, text    string
	code          string
	declaration   string // of the path's function
}

var (
	hooked   = regexp.MustCompile(`(?m)((?:^//@.*\n)+)([^{]*)\{`)
	hookText = regexp.MustCompile(`//@ (\w+) ([0-9a-f]{6})(?: (before|after) "(.+)")?\n((?://@  .*\n)+)`)
	oneLine  = strings.NewReplacer("//@", "", "\n", "") // so that a hook also works in a macro
)

// shortPaths matches the files that have hooks.
const shortPaths = "c/short/*.c"

// readHooks returns the hooks in the files that match a pattern.
func readHooks(files fs.FS, pattern string) (all []hook, err error) {
	names, err := fs.Glob(files, pattern)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		source, err := fs.ReadFile(files, name)
		if err != nil {
			return nil, err
		}
		for _, block := range hooked.FindAllStringSubmatch(string(source), -1) {
			if rest := hookText.ReplaceAllString(block[1], ""); rest != "" {
				return nil, fmt.Errorf("%s has lines that are no hook; hooks.go shows their form:\n%s", name, rest)
			}
			for _, m := range hookText.FindAllStringSubmatch(block[1], -1) {
				all = append(all, hook{
					subject: strings.TrimSuffix(path.Base(name), ".c"), function: m[1], sum: m[2], side: m[3], text: m[4],
					code: oneLine.Replace(m[5]), declaration: block[2] + ";\n",
				})
			}
		}
	}
	return all, nil
}

// hookedFiles are the files of the engine that may have hooks.
var hookedFiles = []string{"quickjs.c", "libregexp.c"}

// insertHooks changes the engine's files in dir.
func insertHooks(dir string, hooks []hook) error {
	var failures []error
	for _, name := range hookedFiles {
		file := filepath.Join(dir, name)
		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		var insertions []insertion
		var others []hook
		for _, h := range hooks {
			found, err := h.find(source)
			if len(found) == 0 && err == nil {
				others = append(others, h)
			}
			insertions, failures = append(insertions, found...), append(failures, err)
		}
		hooks, failures = others, append(failures, os.WriteFile(file, insert(source, insertions), 0o600))
	}
	for _, h := range hooks {
		failures = append(failures, fmt.Errorf("the engine has no function %s: adapt %s.c to this version", h.function, h.subject))
	}
	return errors.Join(failures...)
}

// insertion is a text with its offset in the unchanged source.
type insertion struct {
	at   int
	text string
}

// find returns what the hook adds to a file, or nothing if the file lacks its function.
func (h hook) find(source []byte) ([]insertion, error) {
	head := regexp.MustCompile(`(?m)^\w[\w *]*[ *]` + h.function + `\([^;{]*\{`).FindIndex(source)
	if head == nil {
		return nil, nil
	}
	start, at := head[0], head[1]
	function, _, _ := bytes.Cut(source[start:], []byte("\n}"))
	if sum := checksum(function)[:len(h.sum)]; sum != h.sum {
		return nil, fmt.Errorf("%s has the checksum %s instead of %s: check that %s.c still does the same, and write it there",
			h.function, sum, h.sum, h.subject)
	}
	if h.text != "" {
		if n := bytes.Count(function, []byte(h.text)); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times instead of once: correct %s.c", h.function, h.text, n, h.subject)
		}
		at = start + bytes.Index(function, []byte(h.text))
		if h.side == "after" {
			at += len(h.text)
		}
	}
	return []insertion{{start, h.declaration}, {at, h.code}}, nil
}

func insert(source []byte, insertions []insertion) (changed []byte) {
	slices.SortStableFunc(insertions, func(a, b insertion) int { return a.at - b.at })
	copied := 0
	for _, i := range insertions {
		changed, copied = append(append(changed, source[copied:i.at]...), i.text...), i.at
	}
	return append(changed, source[copied:]...)
}

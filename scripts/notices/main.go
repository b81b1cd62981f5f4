package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const preface = `wasmatrix is licensed under the Apache License 2.0. It contains the following work of others.
"go mod download MODULE@VERSION" fetches the source of a module.
`

// remarks say what the name of a module doesn't.
var remarks = map[string]string{
	"github.com/aperturerobotics/go-quickjs-wasi-reactor": "It contains QuickJS-NG, which is linked with wasi-libc.\n" +
		"The binary also has a later version, built by scripts/engine, under the same licenses.\n" +
		"The licenses of wasi-libc are at https://github.com/WebAssembly/wasi-libc.",
	"github.com/tetratelabs/wazero": "Its compiler is changed by runtime/patch/wazero, in the source of wasmatrix.",
}

var legalName = regexp.MustCompile(`^(?:LICEN[CS]E|COPYING|COPYRIGHT|NOTICE|PATENTS)\b`)

// work is a module, or something else with licenses of its own.
type work struct {
	title string
	files fs.FS
	used  map[string]bool // the directories that the binary uses, and those above them
}

func main() {
	if err := write(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "write the notices:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

func write(w io.Writer) error {
	works := map[string]work{}
	for _, system := range []string{"linux", "darwin"} {
		if err := addModules(works, system); err != nil {
			return err
		}
	}
	cldr, err := zip.OpenReader("runtime/js/intl/cldr/cldr.zip")
	if err != nil {
		return err
	}
	defer cldr.Close()
	works["CLDR"] = work{"Unicode CLDR", cldr, map[string]bool{".": true}}

	text := bytes.NewBufferString(preface)
	for _, name := range slices.Sorted(maps.Keys(works)) {
		if err := works[name].describe(text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	_, err = text.WriteTo(w)
	return err
}

// addModules adds Go's library and the modules that the binary for an operating system imports.
func addModules(works map[string]work, system string) error {
	list := exec.Command("go", "list", "-deps", "-json=Dir,ImportPath,Module", ".")
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the packages for %s: %w", system, err)
	}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			Dir, ImportPath string
			Module          *struct {
				Path, Version, Dir string
				Main               bool
			}
		}
		if err := packages.Decode(&p); err != nil {
			return fmt.Errorf("read the packages for %s: %w", system, err)
		}
		name, title, root := "Go", "Go's runtime and standard library", strings.TrimSuffix(p.Dir, "/src/"+p.ImportPath)
		if m := p.Module; m != nil {
			if m.Main {
				continue
			}
			name, title, root = m.Path, strings.TrimSpace(m.Path+"@"+m.Version+"\n"+remarks[m.Path]), m.Dir
		}
		if _, known := works[name]; !known {
			works[name] = work{title, os.DirFS(root), map[string]bool{}}
		}
		dir, err := filepath.Rel(root, p.Dir)
		if err != nil {
			return err
		}
		for used := works[name].used; !used[dir]; dir = filepath.Dir(dir) {
			used[dir] = true
		}
	}
	return nil
}

// describe appends the title and the legal files. It returns an error if there are none.
func (w work) describe(text *bytes.Buffer) error {
	fmt.Fprintf(text, "\n%s\n%s\n", strings.Repeat("=", 80), w.title)
	empty := text.Len()
	for _, dir := range slices.Sorted(maps.Keys(w.used)) {
		entries, err := fs.ReadDir(w.files, dir)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if entry.IsDir() || !legalName.MatchString(entry.Name()) {
				continue
			}
			name := filepath.Join(dir, entry.Name())
			content, err := fs.ReadFile(w.files, name)
			if err != nil {
				return err
			}
			fmt.Fprintf(text, "\n--- %s\n\n%s\n", name, bytes.Trim(content, "\n"))
		}
	}
	if text.Len() == empty {
		return fmt.Errorf("no file matches %s; find its license, and add that name to scripts/notices", legalName)
	}
	return nil
}

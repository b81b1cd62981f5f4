package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// wrapper is the code around the expressions of a guard. before has a verb for the guard's mark.
type wrapper struct{ before, after string }

// What an expression becomes while its guard is off.
var (
	alwaysFalse = wrapper{"mutateBool(%q, false, ", ")"}
	alwaysTrue  = wrapper{"mutateBool(%q, true, ", ")"}
	alwaysNil   = wrapper{"mutateCheck(%q, ", ")"}
	notCalled   = wrapper{"mutateCall(%q, func() error { return ", " })"}
)

// offVariable is the environment variable with the mark of the guard that is off.
const offVariable = "MUTATE_OFF"

// switches is added to the package. While no guard is off, each prints its mark when it fires.
// print needs no memory, which some tests count.
const switches = `
import "os"

var mutateOff = os.Getenv("` + offVariable + `")

func mutateIsOff(mark string) bool {
	if mutateOff == "" {
		print(mark)
	}
	return mark == mutateOff
}

func mutateBool[B ~bool](mark string, without, with B) B {
	if with != without && mutateIsOff(mark) {
		return without
	}
	return with
}

func mutateCheck(mark string, err error) error {
	if err != nil && mutateIsOff(mark) {
		return nil
	}
	return err
}

func mutateCall(mark string, call func() error) error {
	if mutateIsOff(mark) {
		return nil
	}
	return call()
}
`

// markOf returns the line that stands for the guard at an index.
func markOf(index int) string { return fmt.Sprintf("%sguard %d\n", frame, index) }

// writeOverlay gives each guard of a package a switch, and returns the file for go test -overlay.
func writeOverlay(dir string, guards []*guard) (string, error) {
	insertions := map[string]map[int]string{} // by file and offset
	for index, g := range guards {            // outer expressions come first
		if insertions[g.file] == nil {
			insertions[g.file] = map[int]string{}
		}
		at := insertions[g.file]
		for _, part := range g.parts {
			at[part.from] += fmt.Sprintf(g.wrapper.before, markOf(index))
			at[part.to] = g.wrapper.after + at[part.to]
		}
	}
	p := guards[0].pkg
	contents := map[string][]byte{"mutate_switches.go": []byte("package " + p.Name + "\n" + switches)}
	for file, at := range insertions {
		source, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		var changed bytes.Buffer
		for offset, b := range source {
			changed.WriteString(at[offset])
			changed.WriteByte(b)
		}
		contents[filepath.Base(file)] = changed.Bytes()
	}
	replace := map[string]string{}
	for name, content := range contents {
		replace[filepath.Join(p.Dir, name)] = filepath.Join(dir, name)
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, overlay, 0o600)
}

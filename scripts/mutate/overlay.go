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

// The switches use two files in the overlay's directory, because tests start programs without their
// own variables and output.
const (
	offFile = "off" // has the mark of the guard that is off
	logFile = "log" // gets the marks of the guards that fire, between the output of the tests
)

// switches is added to each package, with the paths of those files. While no guard is off, each
// logs its mark when it fires. That needs no memory, which some tests count.
const switches = `
import "os"

var mutateOff, _ = os.ReadFile(%q)
var mutateLog, _ = os.OpenFile(%q, os.O_WRONLY|os.O_APPEND, 0)

func mutateIsOff(mark string) bool {
	if len(mutateOff) == 0 {
		mutateLog.WriteString(mark)
	}
	return mark == string(mutateOff)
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

// writeOverlay gives each guard a switch, and returns the file for go test -overlay.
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
	contents := map[string][]byte{} // by absolute path
	for _, g := range guards {
		contents[filepath.Join(g.pkg.Dir, "mutate_switches.go")] = fmt.Appendf(nil, "package %s\n"+switches, g.pkg.Name,
			filepath.Join(dir, offFile), filepath.Join(dir, logFile))
	}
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
		if file, err = filepath.Abs(file); err != nil {
			return "", err
		}
		contents[file] = changed.Bytes()
	}
	replace := map[string]string{}
	for file, content := range contents {
		replace[file] = filepath.Join(dir, fmt.Sprintf("%d-%s", len(replace), filepath.Base(file)))
		if err := os.WriteFile(replace[file], content, 0o600); err != nil {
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

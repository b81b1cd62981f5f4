package meter

import (
	"strconv"
	"strings"
)

// A snapshot of a guest consists of its memories and mutable globals. So a rewritten module exports
// these globals for the host. If its code can change anything else, another export says so.

// Global returns the name under which a rewritten module exports its nth mutable global. Imported
// globals don't count, and neither does the counter.
func Global(n int) string { return globalPrefix + strconv.Itoa(n) }

const globalPrefix = HostModule + "/global/"

// Lasting returns the name of another export of a rewritten module, which exists if the code can
// change something that is neither in the memory nor in the exported globals. It is one of Others.
func Lasting(other string) string { return HostModule + "/changes/" + other }

// Others are the things that only some modules change.
var Others = []string{tables, segments, vectors}

const (
	tables   = "tables"
	segments = "segments"
	vectors  = "globals with vectors or references"
)

// changes returns what an instruction changes besides memory and globals, or "".
func (i *instruction) changes() string {
	switch {
	case i.op == opTableSet:
		return tables
	case i.op != opMisc:
		return ""
	}
	switch i.sub {
	case miscTableInit, miscTableCopy, miscTableGrow, miscTableFill:
		return tables
	case miscDataDrop, miscElemDrop:
		return segments
	}
	return ""
}

// readGlobals records the mutable globals.
func (m *module) readGlobals(r *reader) error {
	for range r.Count() {
		kind, mutable := r.Byte(), r.Byte() == 1
		r.expression()
		switch {
		case !mutable:
		case kind == typeI32 || kind == typeI64 || kind == typeF32 || kind == typeF64:
			m.mutable = append(m.mutable, m.globals)
		default: // the host can't read or write them
			m.lasting = vectors
		}
		m.globals++
	}
	return r.Err
}

// reserved reports whether the name of an export is reserved for the host.
func reserved(name string) bool { return strings.HasPrefix(name, HostModule+"/") }

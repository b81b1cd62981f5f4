package runtime

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/ianlancetaylor/demangle"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// trapWords replaces some of wazero's names for traps with clearer ones.
var trapWords = map[string]string{
	"unreachable":                 "unreachable executed",
	"stack overflow":              "call stack exhausted",
	"indirect call type mismatch": "indirect call of a function with a different type",
	"invalid table access":        "indirect call through an empty table entry",
}

// trapText formats a trap as one line, such as "wasm trap: integer divide by zero in func
// main.run". wazero's error has the cause in the first line and the innermost frame in the third.
func trapText(err error) string {
	lines := strings.Split(err.Error(), "\n")
	cause, isTrap := strings.CutPrefix(strings.TrimSuffix(lines[0], " (recovered by wazero)"), "wasm error: ")
	if words, ok := trapWords[cause]; ok {
		cause = words
	}
	if isTrap {
		cause = "wasm trap: " + cause
	}
	for n, line := range lines {
		if line == "wasm stack trace:" && n+1 < len(lines) {
			frames := lines[n+1:]
			if inHost := !strings.HasPrefix(frames[0], "\t."); inHost && len(frames) > 1 { // the guest's stack is too large
				frames = frames[1:]
			}
			for len(frames) > 1 && frameName(frames[0]) == meter.Added {
				frames = frames[1:]
			}
			return cause + " in func " + originalName(frameName(frames[0]))
		}
	}
	return cause
}

// maxName limits the names of functions to 4096 bytes. Hostile ones could grow exponentially.
const maxName = 12

// frame matches a stack frame as wazero prints it: "\tmodule.name(params) results". Guests have an
// empty module name. Function names may contain dots and brackets, as Go's methods do.
var frame = regexp.MustCompile(`^\s*\.?(.*?)\([a-z0-9,]*\)(?: [a-z0-9]+| \([a-z0-9,]*\))?$`)

// frameName returns the name of a frame's function as in the source. Compilers for Rust and C++
// mangle names.
func frameName(line string) string {
	if m := frame.FindStringSubmatch(line); m != nil {
		return demangle.Filter(m[1], demangle.MaxLength(maxName))
	}
	return strings.TrimSpace(line)
}

// originalName corrects the name of a function that has only an index: metering inserts the host's
// function before it.
func originalName(name string) string {
	index, nameless := strings.CutPrefix(name, "$")
	if n, err := strconv.Atoi(index); nameless && err == nil && n > 0 {
		return "$" + strconv.Itoa(n-1)
	}
	return name
}

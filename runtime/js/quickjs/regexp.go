package quickjs

import "strings"

// The bytecode of a regular expression begins with its flags. Unless it is sticky, a loop that
// tries each place of the text follows the header.
const (
	flagMultiline, flagSticky, flagSets = 1 << 2, 1 << 5, 1 << 8
	headerBytes, searchBytes            = 8, 11
	jumpBytes, saveBytes                = 5, 2
)

// flagUnrecorded is a bit of the flags that the engine doesn't use. See [Engine.Unrecorded].
const flagUnrecorded = 1 << 15

// mostFlags is far more than the letters that valid flags have.
const mostFlags = 64

// compileRegExp returns the bytecode of a literal, or of the arguments of RegExp.
//
// [Older] accepts the flag v, but then matches as without any flag for Unicode. So it gets a
// pattern for u, and the result has both flags: split, replace and others look only for u.
func (e *Engine) compileRegExp(pattern, flags Value) Value {
	letters := ""
	if flags != Undefined {
		if flags = e.do(jsToString, uint64(flags)); flags.tag() != tagString {
			return exception
		}
		defer e.Free(flags)
		reader := Reader{Engine: e, Budget: mostFlags}
		letters, _ = reader.text(flags.pointer()) // the engine rejects longer ones
	}
	given, sets := letters, Used == Older && strings.Contains(letters, "v")
	if strings.Contains(letters, "v") { // a pattern that the older engine has stored has both flags
		letters = strings.Replace(letters, "u", "", 1)
	}
	if sets {
		if pattern = e.host.WithoutSets(pattern); pattern.Threw() {
			return pattern
		}
		defer e.Free(pattern)
		letters = strings.Replace(letters, "v", "u", 1)
	}
	if letters != given {
		if flags = e.From(letters); flags.Threw() {
			return flags
		}
		defer e.Free(flags)
	}
	compiled := e.do(jsCompileRegExp, uint64(pattern), uint64(flags))
	if compiled.tag() != tagString {
		return compiled
	}
	code := e.view(e.numberAt(compiled.pointer()+Used.charactersAt), e.numberAt(compiled.pointer()+Used.lengthAt))
	if len(code) <= headerBytes {
		panic(errCorrupted)
	}
	if sets {
		le.PutUint16(code, le.Uint16(code)|flagSets)
	}
	if e.Unrecorded {
		le.PutUint16(code, le.Uint16(code)|flagUnrecorded)
	}
	// The engine would try /^a/ at each place. Parsers match such patterns against the rest of
	// their input, which would take quadratic time.
	if le.Uint16(code)&(flagMultiline|flagSticky) == 0 && isAnchored(code, headerBytes+searchBytes) {
		code[headerBytes] = Used.reGoto // past the loop
	}
	return compiled
}

// KeepLastMatch takes an array in which each successful match puts its result and its RegExp.
func (e *Engine) KeepLastMatch(array Value) {
	le.PutUint64(e.view(lastMatchAt, valueBytes), uint64(array))
}

// recordMatches wraps exec of [Older], which the other methods call. A replacement in JavaScript
// would slow all of them down. [Current] has this in scripts/engine/c/lastmatch.c.
func recordMatches(m *editor) {
	m.prepend("lre_exec", store(matchFlagsAt, access(opLoad16, 0, local(1))))
	m.wrap("js_regexp_exec", func(original code, _ byte) []code {
		context, result, tag := local(0), loadValue(matchedAt), load(matchedAt+4)
		keep := func(n int, v code) code {
			return apply(opDrop,
				m.call("JS_SetPropertyUint32", context, loadValue(lastMatchAt), constant(n), m.call("JS_DupValue", context, v)))
		}
		counts := []code{equals(tag, tagObject), not(apply(opAnd, load(matchFlagsAt), constant(flagUnrecorded)))}
		return []code{
			when(load(lastMatchAt),
				storeValue(matchedAt, original), whenAll(counts, keep(0, result), keep(1, local(1))), apply(opReturn, result)),
			original,
		}
	})
}

// mostSteps is how many instructions isAnchored looks at. It also ends loops.
const mostSteps = 100

// isAnchored reports whether each way through some bytecode begins with ^.
func isAnchored(code []byte, start int) bool {
	ways := append(make([]int, 0, mostSteps), start)
	for range mostSteps {
		if len(ways) == 0 {
			return true
		}
		at := ways[len(ways)-1]
		if ways = ways[:len(ways)-1]; at < 0 || at >= len(code) {
			return false
		}
		switch op, next := code[at], at+jumpBytes; {
		case op == Used.reLineStart:
		case op == Used.reSaveStart:
			ways = append(ways, at+saveBytes)
		case (op == Used.reGoto+1 || op == Used.reGoto+2) && next <= len(code):
			ways = append(ways, next, next+int(int32(le.Uint32(code[at+1:]))))
		default:
			return false
		}
	}
	return false
}

package quickjs

import "slices"

// Carry takes a function that gets each callback of a promise, and returns the one to use instead.
func (e *Engine) Carry(carrier Value) { le.PutUint64(e.view(carrierAt, valueBytes), uint64(carrier)) }

// carryCallbacks stands in for a hook for await, which the engine lacks. It registers all reactions
// to promises with the first of these functions, and calls the method then of a foreign promise
// through the second:
//
//	int perform_promise_then(JSContext *, JSValue promise, JSValue *reactions, JSValue *settlers)
//	int JS_EnqueueJob(JSContext *, JSJobFunc *, int argc, JSValue *argv)
func carryCallbacks(m *editor) {
	carrying(m, "perform_promise_then", constant(1), 2, 0, 2)
	carrying(m, "JS_EnqueueJob", equals(local(1), m.pointer(m.index("js_promise_resolve_thenable_job"))), 3, 2, 3)
}

// carrying wraps one of these functions. If the condition is true, its parameter list points to
// count values, of which those from first on are callbacks. The original gets what the carrier
// makes of them.
func carrying(m *editor, name string, condition code, list byte, first, count int) {
	context, threw := local(0), constant(0)
	var convert, free code
	for n := range count {
		given, at := plus(local(list), n*valueBytes), carriedAt+n*valueBytes
		converted := access(opLoad64, 0, given)
		if n >= first {
			converted = m.call("JS_Call", context, loadValue(carrierAt), value(Undefined), constant(1), given)
			threw = apply(opOr, threw, apply(opEqual64, loadValue(at), value(exception)))
			free = slices.Concat(free, m.call("JS_FreeValue", context, loadValue(at)))
		}
		convert = slices.Concat(convert, storeValue(at, converted))
	}
	m.wrap(name, func(original code, result byte) []code {
		return []code{
			whenAll([]code{load(carrierAt), condition},
				convert, setLocal(list, constant(carriedAt)),
				setLocal(result, constant(-1)), when(not(threw), setLocal(result, original)),
				free, apply(opReturn, local(result))),
			original,
		}
	})
}

package quickjs

import "slices"

// The engine has no hook for await. But it registers all reactions to promises with the first of
// these functions, and calls the method then of a foreign promise through the second:
//
//	int perform_promise_then(JSContext *, JSValue promise, JSValue *reactions, JSValue *settlers)
//	int JS_EnqueueJob(JSContext *, JSJobFunc *, int argc, JSValue *argv)
const thenIndex, enqueueIndex = 912, 282

// The indices of JS_Call and JS_FreeValue.
const callIndex, freeIndex = 592, 286

// Carry takes a function that gets each callback of a promise, and returns the one to use instead.
func (e *Engine) Carry(carrier Value) { le.PutUint64(e.view(carrierAt, valueBytes), uint64(carrier)) }

// carrying returns the code that takes the place of one of these functions. Its parameter list
// points to count values, of which those from first on are callbacks. The code calls the original
// with what the carrier makes of them.
func carrying(list byte, first, count int) func(original uint32) []byte {
	return func(original uint32) []byte {
		var convert, threw, free []byte
		for n := range count {
			given := slices.Concat([]byte{opLocal, list}, constant(n*valueBytes), []byte{opAdd})
			at := constant(carriedAt + n*valueBytes)
			if n < first {
				convert = slices.Concat(convert, at, given, load, store)
				continue
			}
			convert = slices.Concat(convert, at, []byte{opLocal, 0}, constant(carrierAt), load, value(Undefined), constant(1), given,
				call(callIndex), store)
			threw = slices.Concat(threw, at, load, value(exception), []byte{opEqual64, opOr})
			free = slices.Concat(free, []byte{opLocal, 0}, at, load, call(freeIndex))
		}
		pass := append([]byte{opLocal, 0, opLocal, 1, opLocal, 2, opLocal, 3}, call(original)...)
		return slices.Concat(
			[]byte{0}, constant(carrierAt), load, []byte{opIsZero64, opIf, noResult}, pass, []byte{opReturn, opEnd},
			convert, constant(carriedAt), []byte{opSetLocal, list},
			constant(0), threw, []byte{opIf, i32}, constant(-1), []byte{opElse}, pass, []byte{opEnd},
			free, []byte{opEnd},
		)
	}
}

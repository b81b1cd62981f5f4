package native

import (
	"context"
	"encoding/json"
	"math"
)

// Function is a function of the object host in core/host.ts.
//
// Its result is nil (undefined), [Null], a bool, an int, an int64, a float64, a string, a []byte
// (Uint8Array), a []string, a []any of results, [JSON] or a [Later]. Its error is thrown: see
// [Error].
type Function func(c *Call) (any, error)

// Functions are functions by their names.
type Functions map[string]Function

// Null is the value null.
type Null struct{}

// JSON is a result that the engine parses. It is the fastest way to return many values.
type JSON []byte

// AsJSON returns a value as the result of a [Function].
func AsJSON(value any) (any, error) {
	text, err := json.Marshal(value)
	return JSON(text), err
}

// Later is a result that becomes a promise. It runs in a goroutine of its own while the script goes
// on, so it must not use the call's bytes, or the methods of [Run]. It must return soon after ctx
// ends, which happens when the run ends. What it charges with ram.Borrow is released when the
// script has the result.
type Later func(ctx context.Context) (any, error)

// Call is a call of a function. Its methods return arguments by their index. If an argument has
// another type, they end the function, and the script gets a TypeError.
type Call struct {
	*Run

	// Args are nil (undefined), [Null], bool, float64, string, []byte (Uint8Array) or []any
	// (Array). Strings are valid UTF-8: each lone surrogate has become U+FFFD. Bytes are a view of
	// the guest's memory, which the function may change, but not keep.
	Args []any
}

// Invoke calls a function.
func (c *Call) Invoke(f Function) (result any, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case refusal:
			err = p.err
		default: // the guest was interrupted, or the function has a bug
			panic(p)
		}
	}()
	return f(c)
}

// refusal is a panic that ends a function with an error.
type refusal struct{ err error }

func wrong(n int, want string) refusal {
	return refusal{TypeError("argument %d must be %s", n+1, want)}
}

func argument[T any](c *Call, n int, want string) T {
	if n < len(c.Args) {
		if v, ok := c.Args[n].(T); ok {
			return v
		}
	}
	panic(wrong(n, want))
}

// Has reports whether an argument is neither undefined nor null.
func (c *Call) Has(n int) bool { return n < len(c.Args) && c.Args[n] != nil && c.Args[n] != Null{} }

// Bool returns a boolean.
func (c *Call) Bool(n int) bool { return argument[bool](c, n, "a boolean") }

// Number returns a number, which may be infinite or NaN.
func (c *Call) Number(n int) float64 { return argument[float64](c, n, "a number") }

// Int returns a safe integer, which may be negative.
func (c *Call) Int(n int) int {
	const safe = 1<<53 - 1
	v := c.Number(n)
	if v != math.Trunc(v) || math.Abs(v) > safe {
		panic(wrong(n, "an integer"))
	}
	return int(v)
}

// Text returns a string.
func (c *Call) Text(n int) string { return argument[string](c, n, "a string") }

// Bytes returns the content of a Uint8Array. It is valid until the function returns.
func (c *Call) Bytes(n int) []byte { return argument[[]byte](c, n, "a Uint8Array") }

// List returns the elements of an array, with the types of [Call].Args.
func (c *Call) List(n int) []any { return argument[[]any](c, n, "an array") }

// Texts returns an array of strings.
func (c *Call) Texts(n int) []string {
	list := c.List(n)
	texts := make([]string, len(list))
	for i, element := range list {
		var ok bool
		if texts[i], ok = element.(string); !ok {
			panic(wrong(n, "an array of strings"))
		}
	}
	return texts
}

// Chunks returns an array of strings and Uint8Arrays as bytes. They are valid until the function
// returns.
func (c *Call) Chunks(n int) (chunks [][]byte) {
	for _, element := range c.List(n) {
		switch chunk := element.(type) {
		case string:
			chunks = append(chunks, []byte(chunk))
		case []byte:
			chunks = append(chunks, chunk)
		default:
			panic(wrong(n, "an array of strings and Uint8Arrays"))
		}
	}
	return chunks
}

// Decode reads a string with at most 32 KiB of JSON into a value.
func (c *Call) Decode(n int, into any) { c.DecodeUpTo(32<<10, n, into) }

// DecodeUpTo is like [Call.Decode], with another limit in bytes. Package json can't yield, and its
// values may be many times as large as their text.
func (c *Call) DecodeUpTo(limit, n int, into any) {
	if size := len(c.Text(n)); size > limit {
		panic(refusal{RangeError("the options have %d bytes as JSON, but the limit is %d KiB", size, limit>>10)})
	}
	if err := json.Unmarshal([]byte(c.Text(n)), into); err != nil {
		panic(wrong(n, "valid: "+err.Error()))
	}
}

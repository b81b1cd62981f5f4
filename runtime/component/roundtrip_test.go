//go:build all

package component_test

import (
	"context"
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Random values of random types must survive the way through two components that encode strings
// differently.
func TestValuesSurviveTwoComponents(t *testing.T) {
	modules := texts(t)
	r := wazero.NewRuntime(t.Context())
	defer func() { _ = r.Close(context.Background()) }()
	ctx := experimental.WithMemoryAllocator(t.Context(), experimental.MemoryAllocatorFunc(allocate))
	rapid.Check(t, func(t *rapid.T) {
		kind := drawKind(t, 3)
		encodings := rapid.SliceOfN(rapid.ByteRange(0, 2), 2, 2).Draw(t, "encodings")
		wasm := passing(modules, kind, encodings[0], encodings[1])
		plan, err := component.Link(wasm, component.Config{Builtins: "builtins"})
		if err != nil {
			t.Fatalf("%+v: %v", kind, err)
		}
		code, err := plan.Compile(ctx, r, compiler(ctx, r, math.MaxUint32))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = code.Close(ctx) }()
		g := code.Program.NewGuest()
		if err := code.Instantiate(ctx, g, wazero.NewModuleConfig().WithName(""), false); err != nil {
			t.Fatal(err)
		}
		defer func() {
			for _, m := range g.Core {
				_ = m.Close(ctx)
			}
		}()
		same := code.Export("", "same")
		for range 3 {
			value := drawValue(t, same.Type.Params[0].Type.Fields[0].Type)
			var got any
			err = g.Call(ctx, same, func(to abi.Slot) {
				write(to.Field(0).Field(0), value)
				to.Field(0).Field(1).SetUint(7)
				for i := range abi.MaxFlat {
					to.Field(1).Field(i).SetUint(0)
				}
			}, func(v abi.Value) { got = read(v.Field(0)) })
			if err != nil {
				t.Fatalf("%+v, %v: %v", kind, value, err)
			}
			if !reflect.DeepEqual(got, value) {
				t.Fatalf("%+v: got %v, want %v", kind, got, value)
			}
		}
	})
}

// kind describes a type. Simple types have only a form.
type kind struct {
	form  byte // as in the binary format
	parts []kind
	n     int // of labels or elements
}

var simple = []byte{0x7f, 0x7e, 0x7d, 0x7c, 0x7b, 0x7a, 0x79, 0x78, 0x77, 0x76, 0x75, 0x74, 0x73}

func drawKind(t *rapid.T, depth int) kind {
	if depth == 0 || rapid.IntRange(0, 2).Draw(t, "simple") == 0 {
		return kind{form: rapid.SampledFrom(simple).Draw(t, "form")}
	}
	k := kind{form: rapid.SampledFrom([]byte{0x72, 0x71, 0x70, 0x67, 0x6f, 0x6e, 0x6d, 0x6b, 0x6a}).Draw(t, "form")}
	n := 1
	switch k.form {
	case 0x72, 0x71, 0x6f:
		n = rapid.IntRange(1, 5).Draw(t, "parts")
	case 0x6e:
		k.n, n = rapid.IntRange(1, 32).Draw(t, "flags"), 0
	case 0x6d:
		k.n, n = rapid.SampledFrom([]int{1, 2, 255, 256, 257}).Draw(t, "cases"), 0
	case 0x6a:
		n = 2
	case 0x67:
		k.n = rapid.IntRange(1, 4).Draw(t, "length")
	}
	for range n {
		k.parts = append(k.parts, drawKind(t, depth-1))
	}
	return k
}

// binaryComponent builds a component in the binary format.
type binaryComponent struct {
	out          []byte
	types, funcs int
}

func (c *binaryComponent) section(id byte, content ...byte) {
	c.out = sized(append(c.out, id), content)
}

func sized(to, b []byte) []byte { return append(binary.AppendUvarint(to, uint64(len(b))), b...) }

func text(s string) []byte { return sized(nil, []byte(s)) }

// define adds a type and returns how to refer to it. Types that need a name are exported.
func (c *binaryComponent) define(definition []byte, named bool) []byte {
	c.section(7, append([]byte{1}, definition...)...)
	c.types++
	if named {
		c.section(11, slices.Concat([]byte{1, 0}, text("t"+strconv.Itoa(c.types)), []byte{3},
			binary.AppendUvarint(nil, uint64(c.types-1)), []byte{0})...)
		c.types++
	}
	return binary.AppendUvarint(nil, uint64(c.types-1))
}

func (c *binaryComponent) typeOf(k kind) []byte {
	if k.parts == nil && k.n == 0 {
		return []byte{k.form}
	}
	var parts [][]byte
	for _, p := range k.parts {
		parts = append(parts, c.typeOf(p))
	}
	definition := []byte{k.form}
	switch k.form {
	case 0x72, 0x71, 0x6f:
		definition = append(definition, byte(len(parts)))
		for i, p := range parts {
			switch k.form {
			case 0x72:
				p = append(text("f"+strconv.Itoa(i)), p...)
			case 0x71:
				p = slices.Concat(text("c"+strconv.Itoa(i)), []byte{1}, p, []byte{0})
			}
			definition = append(definition, p...)
		}
	case 0x6e, 0x6d:
		definition = binary.AppendUvarint(definition, uint64(k.n))
		for i := range k.n {
			definition = append(definition, text("l"+strconv.Itoa(i))...)
		}
	case 0x6a:
		definition = slices.Concat(definition, []byte{1}, parts[0], []byte{1}, parts[1])
	default:
		definition = append(definition, parts[0]...)
		if k.form == 0x67 {
			definition = append(definition, byte(k.n))
		}
	}
	return c.define(definition, k.form == 0x72 || k.form == 0x71 || k.form == 0x6e || k.form == 0x6d)
}

// lift adds and exports a function that returns its first parameter: a tuple of the type and a
// number. The second parameter makes sure that all parameters are passed in memory.
func (c *binaryComponent) lift(k kind, encoding byte, coreFunc byte) {
	first := c.define(slices.Concat([]byte{0x6f, 2}, c.typeOf(k), []byte{0x79}), false)
	second := c.define(append([]byte{0x6f, abi.MaxFlat}, slices.Repeat([]byte{0x7d}, abi.MaxFlat)...), false)
	same := c.define(slices.Concat([]byte{0x40, 2}, text("x"), first, text("y"), second, []byte{0}, first), false)
	c.section(8, slices.Concat([]byte{1, 0, 0, coreFunc, 3, encoding, 3, 0, 4, 0}, same)...)
	c.section(11, slices.Concat([]byte{1, 0}, text("same"), []byte{1, byte(c.funcs)}, []byte{0})...)
	c.funcs += 2
}

// start adds the core instance 0 with a memory, and gives the host access to it.
func (c *binaryComponent) start(libc []byte) {
	c.out = []byte("\x00asm\x0d\x00\x01\x00")
	c.section(1, libc...)
	c.section(2, 1, 0, 0, 0)
	c.section(6, slices.Concat([]byte{2, 0, 2, 1, 0}, text("memory"), []byte{0, 0, 1, 0}, text("realloc"))...)
}

// passing returns a component with a function same, which passes a value to an inner component and
// returns what it gets back.
func passing(modules map[string][]byte, k kind, encoding, inner byte) []byte {
	var in, out binaryComponent
	in.start(modules["libc"])
	in.section(1, modules["same"]...)
	in.section(2, 1, 0, 1, 0)
	in.section(6, slices.Concat([]byte{1, 0, 0, 1, 1}, text("same"))...)
	in.lift(k, inner, 1)

	out.start(modules["libc"])
	out.section(4, in.out...)
	out.section(5, 1, 0, 0, 0)
	out.section(6, slices.Concat([]byte{1, 1, 0, 0}, text("same"))...)
	out.funcs++
	out.section(8, 1, 1, 0, 0, 3, encoding, 3, 0, 4, 0) // core function 1
	out.section(1, modules["pass"]...)
	out.section(2, slices.Concat([]byte{2, 1, 1}, text("same"), []byte{0, 1}, // core instance 1
		[]byte{0, 1, 2}, text("libc"), []byte{0x12, 0}, text("other"), []byte{0x12, 1})...)
	out.section(6, slices.Concat([]byte{1, 0, 0, 1, 2}, text("same"))...)
	out.lift(k, encoding, 2)
	return out.out
}

// choice is a value of a variant, enum, option or result.
type choice struct {
	which int
	value any
}

func drawValue(t *rapid.T, k *abi.Type) any {
	many := func(n int, of func(int) *abi.Type) any {
		all := make([]any, n)
		for i := range all {
			all[i] = drawValue(t, of(i))
		}
		return all
	}
	switch k.Kind {
	case abi.Bool:
		return rapid.Bool().Draw(t, "bool")
	case abi.S8, abi.U8:
		return uint64(rapid.Uint8().Draw(t, "number"))
	case abi.S16, abi.U16:
		return uint64(rapid.Uint16().Draw(t, "number"))
	case abi.S32, abi.U32, abi.F32:
		return uint64(rapid.Uint32().Draw(t, "number"))
	case abi.Char:
		return uint64(rapid.Rune().Draw(t, "char"))
	case abi.String:
		return rapid.String().Draw(t, "text")
	case abi.Flags:
		return rapid.Uint64Range(0, 1<<len(k.Fields)-1).Draw(t, "flags")
	case abi.List:
		return many(rapid.IntRange(0, 4).Draw(t, "length"), func(int) *abi.Type { return k.Elem })
	case abi.FixedList:
		return many(int(k.Length), func(int) *abi.Type { return k.Elem })
	case abi.Record, abi.Tuple:
		return many(len(k.Fields), func(i int) *abi.Type { return k.Fields[i].Type })
	case abi.Variant, abi.Enum, abi.Option, abi.Result:
		c := choice{which: rapid.IntRange(0, len(k.Fields)-1).Draw(t, "case")}
		if value := k.Fields[c.which].Type; value != nil {
			c.value = drawValue(t, value)
		}
		return c
	default:
		return rapid.Uint64().Draw(t, "number")
	}
}

func write(to abi.Slot, value any) {
	switch v := value.(type) {
	case bool:
		to.SetBool(v)
	case string:
		to.SetText(v)
	case uint64:
		to.SetUint(v)
	case choice:
		if to = to.SetCase(v.which); v.value != nil {
			write(to, v.value)
		}
	case []any:
		if k := to.Type().Kind; k == abi.Record || k == abi.Tuple {
			for i, field := range v {
				write(to.Field(i), field)
			}
			return
		}
		items := to.SetLen(len(v))
		for i, item := range v {
			write(items.At(i), item)
		}
	}
}

func read(v abi.Value) any {
	switch t := v.Type(); t.Kind {
	case abi.Bool:
		return v.Bool()
	case abi.String:
		return v.Text(math.MaxInt)
	case abi.List, abi.FixedList:
		all := make([]any, v.Items().Len())
		for i := range all {
			all[i] = read(v.Items().At(i))
		}
		return all
	case abi.Record, abi.Tuple:
		all := make([]any, len(t.Fields))
		for i := range all {
			all[i] = read(v.Field(i))
		}
		return all
	case abi.Variant, abi.Enum, abi.Option, abi.Result:
		which, value := v.Case()
		if t.Fields[which].Type == nil {
			return choice{which: which}
		}
		return choice{which, read(value)}
	default:
		return v.Uint()
	}
}

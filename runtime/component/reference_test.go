//go:build all

package component_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// TestReferenceTests runs the component model's reference tests. They are not part of this
// repository: WASMATRIX_COMPONENT_TESTS is a directory with one directory for each of them, which
// contains the output of
//
//	wasm-tools json-from-wast NAME.wast --wasm-dir NAME -o NAME/test.json
//
// Some tests fail because wazero has no exceptions, no threads and only one memory for each module.
// Others expect limits of wasmtime: that a component can't call its parent or child, or that a
// synchronous function can't call an asynchronous one, even if that returns at once. One expects an
// error for the code of a module that no instance needs, so wazero never compiles it.
func TestReferenceTests(t *testing.T) {
	dir := os.Getenv("WASMATRIX_COMPONENT_TESTS")
	if dir == "" {
		t.Skip("WASMATRIX_COMPONENT_TESTS is not set")
	}
	scripts, err := filepath.Glob(filepath.Join(dir, "*", "test.json"))
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no tests in %s: %v", dir, err)
	}
	for _, path := range scripts {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) { runScript(t, path) })
	}
}

// script is the output of wasm-tools json-from-wast.
type script struct {
	Commands []struct {
		Type, Name, Filename, Text string
		Line                       int
		ModuleType                 string `json:"module_type"`
		Module, Instance           string
		Action                     struct {
			Module, Field string
			Args          []value
		}
		Expected []value
	}
}

// value is a value in a script.
type value struct {
	Type  string
	Value json.RawMessage
}

// player executes the commands of a script.
type player struct {
	dir         string
	definitions map[string][]byte
	guests      map[string]*running // "" is the last one
}

type running struct {
	code  *component.Code
	guest *abi.Guest
}

func runScript(t *testing.T, path string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var s script
	if err := json.Unmarshal(raw, &s); err != nil {
		t.Fatal(err)
	}
	p := &player{dir: filepath.Dir(path), definitions: map[string][]byte{}, guests: map[string]*running{}}
	for _, c := range s.Commands {
		if c.ModuleType == "text" {
			continue
		}
		fail := func(format string, args ...any) {
			t.Errorf("line %d, %s: %s", c.Line, c.Type, fmt.Sprintf(format, args...))
		}
		var wasm []byte
		if c.Filename != "" {
			if wasm, err = os.ReadFile(filepath.Join(p.dir, c.Filename)); err != nil {
				t.Fatal(err)
			}
		}
		switch c.Type {
		case "module":
			p.definitions[c.Name] = wasm
			if err := p.instantiate(t, c.Name, wasm); err != nil {
				fail("%v", err)
			}
		case "module_definition":
			p.definitions[c.Name] = wasm
			if _, err := component.Link(wasm, component.Config{CheckNames: true}); err != nil && !isMissing(err) {
				fail("%v", err)
			}
		case "module_instance":
			if err := p.instantiate(t, c.Instance, p.definitions[c.Module]); err != nil {
				fail("%v", err)
			}
		case "assert_invalid", "assert_malformed":
			if err := p.instantiate(t, "invalid", wasm); err == nil || isMissing(err) {
				fail("it is valid, expected: %s", c.Text)
			}
		case "assert_uninstantiable":
			if err := p.instantiate(t, "invalid", wasm); err == nil {
				fail("no error, expected: %s", c.Text)
			}
		case "action", "assert_return", "assert_trap":
			result, err := p.call(t, c.Action.Module, c.Action.Field, c.Action.Args)
			switch {
			case c.Type == "assert_trap" && err == nil:
				fail("%s returned %s, expected: %s", c.Action.Field, result, c.Text)
			case c.Type == "assert_trap":
				if !strings.Contains(err.Error(), strings.TrimPrefix(c.Text, "wasm trap: ")) {
					t.Logf("line %d: %s trapped with %q, expected %q", c.Line, c.Action.Field, firstLine(err), c.Text)
				}
			case err != nil:
				fail("%s: %v", c.Action.Field, err)
			case len(c.Expected) > 0 && result != c.Expected[0].text():
				fail("%s returned %s, expected %s", c.Action.Field, result, c.Expected[0].text())
			}
		default:
			t.Fatalf("unknown command %s", c.Type)
		}
	}
}

func firstLine(err error) string {
	first, _, _ := strings.Cut(err.Error(), "\n")
	return first
}

func isMissing(err error) bool {
	var missing *component.MissingError
	return errors.As(err, &missing)
}

func (p *player) instantiate(t *testing.T, name string, wasm []byte) error {
	t.Helper()
	r := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfig().
		WithCoreFeatures(api.CoreFeaturesV2|experimental.CoreFeaturesExtendedConst|experimental.CoreFeaturesTailCall))
	t.Cleanup(func() { _ = r.Close(context.Background()) })
	plan, err := component.Link(wasm, component.Config{Builtins: "builtins", CheckNames: true})
	if err != nil {
		return err
	}
	code, err := plan.Compile(t.Context(), r, compiler(t.Context(), r, math.MaxUint32))
	if err != nil {
		return err
	}
	g := code.Program.NewGuest()
	ctx := experimental.WithMemoryAllocator(t.Context(), experimental.MemoryAllocatorFunc(allocate))
	if err := code.Instantiate(ctx, g, wazero.NewModuleConfig().WithName(""), false); err != nil {
		return err
	}
	p.guests[name], p.guests[""] = &running{code, g}, &running{code, g}
	return nil
}

// memory never moves, as its whole capacity is allocated at once. The system provides pages only
// when they are touched.
type memory []byte

func allocate(_, most uint64) experimental.LinearMemory {
	return memory(make([]byte, min(most, 64<<20)))
}

func (m memory) Reallocate(size uint64) []byte {
	if size > uint64(len(m)) {
		return nil
	}
	return m[:size:len(m)]
}

func (m memory) Free() {}

// call calls an exported function, and returns the result as text.
func (p *player) call(t *testing.T, module, field string, args []value) (result string, err error) {
	t.Helper()
	r := p.guests[module]
	if r == nil {
		t.Fatalf("there is no instance %q", module)
	}
	f := r.code.Export("", field)
	if f == nil {
		return "", fmt.Errorf("there is no function %q", field)
	}
	err = r.guest.Call(t.Context(), f, func(to abi.Slot) {
		for i, arg := range args {
			arg.write(t, to.Field(i))
		}
	}, func(v abi.Value) { result = format(v) })
	return result, err
}

func decode[T any](t *testing.T, raw json.RawMessage) (v T) {
	t.Helper()
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatalf("%s: %v", raw, err)
	}
	return v
}

func caseOf(t *abi.Type, name string) int {
	return slices.IndexFunc(t.Fields, func(f abi.Field) bool { return f.Name == name })
}

// write passes a value to a component.
func (v value) write(t *testing.T, to abi.Slot) {
	t.Helper()
	switch v.Type {
	case "bool":
		to.SetBool(decode[bool](t, v.Value))
	case "string":
		to.SetText(decode[string](t, v.Value))
	case "char":
		to.SetUint(uint64([]rune(decode[string](t, v.Value))[0]))
	case "list", "tuple":
		items := decode[[]value](t, v.Value)
		if v.Type == "tuple" {
			for i, item := range items {
				item.write(t, to.Field(i))
			}
			return
		}
		all := to.SetLen(len(items))
		for i, item := range items {
			item.write(t, all.At(i))
		}
	case "record":
		for i, field := range decode[[][2]json.RawMessage](t, v.Value) {
			decode[value](t, field[1]).write(t, to.Field(i))
		}
	case "enum":
		to.SetCase(caseOf(to.Type(), decode[string](t, v.Value)))
	case "variant":
		chosen := decode[struct {
			Case    string
			Payload *value
		}](t, v.Value)
		if inner := to.SetCase(caseOf(to.Type(), chosen.Case)); chosen.Payload != nil {
			chosen.Payload.write(t, inner)
		}
	case "option":
		if some := decode[*value](t, v.Value); some != nil {
			some.write(t, to.SetCase(1))
		} else {
			to.SetCase(0)
		}
	case "result":
		for name, inner := range decode[map[string]*value](t, v.Value) {
			if to = to.SetCase(caseOf(to.Type(), map[string]string{"Ok": "ok", "Err": "error"}[name])); inner != nil {
				inner.write(t, to)
			}
		}
	case "flags":
		var bits uint64
		for _, name := range decode[[]string](t, v.Value) {
			bits |= 1 << caseOf(to.Type(), name)
		}
		to.SetUint(bits)
	default:
		to.SetUint(v.number(t))
	}
}

// number returns a number, which is written as text. Floats are written as their bits.
func (v value) number(t *testing.T) uint64 {
	t.Helper()
	text := decode[string](t, v.Value)
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return uint64(n)
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// text formats an expected value like the result of a call.
func (v value) text() string {
	var plain any
	_ = json.Unmarshal(v.Value, &plain)
	switch v.Type {
	case "list", "tuple":
		var all []value
		_ = json.Unmarshal(v.Value, &all)
		var s []string
		for _, item := range all {
			s = append(s, item.text())
		}
		return "[" + strings.Join(s, " ") + "]"
	case "record":
		var all [][2]json.RawMessage
		_ = json.Unmarshal(v.Value, &all)
		var s []string
		for _, field := range all {
			var inner value
			_ = json.Unmarshal(field[1], &inner)
			s = append(s, inner.text())
		}
		return "[" + strings.Join(s, " ") + "]"
	case "variant":
		var chosen struct {
			Case    string
			Payload *value
		}
		_ = json.Unmarshal(v.Value, &chosen)
		return chosen.Case + optional(chosen.Payload)
	case "option":
		var some *value
		if _ = json.Unmarshal(v.Value, &some); some == nil {
			return "none"
		}
		return "some" + optional(some)
	case "result":
		var all map[string]*value
		_ = json.Unmarshal(v.Value, &all)
		if inner, ok := all["Ok"]; ok {
			return "ok" + optional(inner)
		}
		return "error" + optional(all["Err"])
	}
	return fmt.Sprint(plain)
}

func optional(v *value) string {
	if v == nil {
		return ""
	}
	return "(" + v.text() + ")"
}

// format formats a value that a component returned.
func format(v abi.Value) string {
	switch t := v.Type(); t.Kind {
	case abi.Bool:
		return strconv.FormatBool(v.Bool())
	case abi.S8, abi.S16, abi.S32, abi.S64:
		return strconv.FormatInt(v.Int(), 10)
	case abi.Char:
		return string(rune(v.Uint()))
	case abi.String:
		return v.Text(math.MaxInt)
	case abi.List, abi.FixedList:
		var s []string
		for i := range v.Items().Len() {
			s = append(s, format(v.Items().At(i)))
		}
		return "[" + strings.Join(s, " ") + "]"
	case abi.Record, abi.Tuple:
		var s []string
		for i := range t.Fields {
			s = append(s, format(v.Field(i)))
		}
		return "[" + strings.Join(s, " ") + "]"
	case abi.Variant, abi.Enum, abi.Option, abi.Result:
		n, inner := v.Case()
		if t.Fields[n].Type == nil {
			return t.Fields[n].Name
		}
		return t.Fields[n].Name + "(" + format(inner) + ")"
	case abi.Flags:
		var s []string
		for i, f := range t.Fields {
			if v.Uint()>>i&1 != 0 {
				s = append(s, f.Name)
			}
		}
		return "[" + strings.Join(s, " ") + "]"
	case abi.Stream, abi.Future:
		v.Channel()
		return "channel"
	case abi.Own:
		v.Object()
		return t.Resource.Name
	default:
		return strconv.FormatUint(v.Uint(), 10)
	}
}

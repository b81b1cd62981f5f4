package wasm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

const (
	// importsModule provides the imports of an adapted module, under their indices.
	importsModule = "wasmatrix.js.imports"
	// mostValues limits the parameters and the results of the functions that a script uses.
	mostValues = 128
	// mostImports is a tenth of V8's limit. The node compiles a little code for each.
	mostImports = 10_000
)

// The ids of sections, types and instructions.
const (
	secCustom                                                       = 0
	secType, secImport, secFunction, secTable, secMemory, secGlobal = 1, 2, 3, 4, 5, 6
	secExport, secStart, secElement, secCode, secData, secDataCount = 7, 8, 9, 10, 11, 12

	i32, i64, f32, f64, externRef, funcRef, funcType = 0x7f, 0x7e, 0x7d, 0x7c, 0x6f, 0x70, 0x60
	opEnd, opCallIndirect, opLocal, opConst          = 0x0b, 0x11, 0x20, 0x41
)

var order = []byte{
	secType, secImport, secFunction, secTable, secMemory, secGlobal, secExport, secElement, secDataCount, secCode, secData,
}

// outline is the Outline of index.ts.
type outline struct {
	// Types has parameters and results, with one character for each.
	Types   [][2]string `json:"types"`
	Imports []entity    `json:"imports"`
	Exports []entity    `json:"exports"`
	// Pages are the initial and the greatest size of the memory. It is nil without one.
	Pages []uint32 `json:"pages"`
	// Start is the number under which the start function is exported, or -1.
	Start int `json:"start"`
	// Indirect plus the index of a type is the export that calls such a function in the first table.
	// It takes the function's place as a further argument.
	Indirect int `json:"indirect"`
}

// entity is an import or an export. Exports are renamed to their numbers.
type entity struct {
	Module string `json:"module"`
	Name   string `json:"name"`
	Kind   byte   `json:"kind"`
	Index  uint32 `json:"index"`
	Type   uint32 `json:"type"` // of a function
}

// segment is data for a new memory.
type segment struct {
	at    uint32
	bytes []byte
}

// adapter changes a module so that instantiating it neither runs code nor writes to its memory. All
// indices stay.
type adapter struct {
	outline

	data      []segment
	custom    [][]byte // sections, each with its name first
	sections  map[byte][]byte
	functions []uint32 // their types
	imported  uint32   // the number of functions
	err       error
}

// Check returns an error if scripts can't import a module.
func Check(module []byte) error {
	_, _, err := adapt(module)
	return err
}

func adapt(module []byte) (*adapter, []byte, error) {
	if _, err := meter.Bound(module, mostElements); err != nil {
		return nil, nil, fmt.Errorf("it is no core module of WebAssembly 2.0: %w", err)
	}
	a := &adapter{sections: map[byte][]byte{}, outline: outline{Start: -1, Imports: []entity{}, Exports: []entity{}}}
	for r := (wasmbin.Reader{Bytes: module, At: wasmbin.HeaderSize}); r.More(); {
		id, content := r.Byte(), r.Sized().Bytes
		a.sections[id] = content
		if id == secCustom {
			a.custom = append(a.custom, content)
		}
	}
	a.each(secType, func(r *wasmbin.Reader) {
		r.Byte()
		a.Types = append(a.Types, [2]string{string(r.Sized().Bytes), string(r.Sized().Bytes)})
	})
	a.replace(secImport, a.adaptImport)
	a.imported = uint32(len(a.functions))
	a.each(secFunction, func(r *wasmbin.Reader) { a.functions = append(a.functions, r.U32()) })
	a.each(secMemory, func(r *wasmbin.Reader) { a.Pages = limits(r) })
	a.replace(secExport, a.adaptExport)
	a.replace(secData, a.adaptData)
	if a.Indirect = len(a.Exports) + 1; a.sections[secStart] != nil {
		start := (&wasmbin.Reader{Bytes: a.sections[secStart]}).U32()
		if a.Start = len(a.Exports); start < a.imported {
			return nil, nil, errors.New("its start function is an import")
		}
		a.add(secExport, export(a.Start, meter.KindFunction, start))
	}
	a.addIndirect()
	adapted := slices.Clone(module[:wasmbin.HeaderSize])
	for _, id := range order {
		if a.sections[id] != nil {
			adapted = wasmbin.AppendSection(adapted, id, a.sections[id])
		}
	}
	a.sections = nil
	return a, adapted, a.err
}

// customSections returns the contents of those with a name.
func (a *adapter) customSections(name string) (all []any) {
	for _, section := range a.custom {
		r := wasmbin.Reader{Bytes: section}
		if string(r.Sized().Bytes) == name {
			all = append(all, r.Rest())
		}
	}
	return all
}

// each reads the items of a section.
func (a *adapter) each(id byte, read func(*wasmbin.Reader)) {
	r := &wasmbin.Reader{Bytes: a.sections[id]}
	if !r.More() {
		return
	}
	for n := r.Count(); n > 0 && r.Err == nil; n-- {
		read(r)
	}
	a.err = cmp.Or(a.err, r.Err)
}

// replace replaces each item of a section, or removes it if the result is nil.
func (a *adapter) replace(id byte, change func(*wasmbin.Reader) []byte) {
	var items [][]byte
	a.each(id, func(r *wasmbin.Reader) {
		if item := change(r); item != nil {
			items = append(items, item)
		}
	})
	delete(a.sections, id)
	a.add(id, items...)
}

// add adds items to a section, which may be missing.
func (a *adapter) add(id byte, items ...[]byte) {
	r := wasmbin.Reader{Bytes: a.sections[id]}
	a.sections[id] = slices.Concat(wasmbin.AppendU32(nil, r.U32()+uint32(len(items))), r.Rest(), slices.Concat(items...))
}

func limits(r *wasmbin.Reader) []uint32 {
	if r.Byte() == 0 {
		return []uint32{r.U32(), 1 << 16}
	}
	return []uint32{r.U32(), r.U32()}
}

func sized(text string) []byte { return wasmbin.AppendSized(nil, []byte(text)) }

func export(number int, kind byte, index uint32) []byte {
	return wasmbin.AppendU32(append(sized(strconv.Itoa(number)), kind), index)
}

// adaptImport renames a function, and turns a memory into one of the module's own.
func (a *adapter) adaptImport(r *wasmbin.Reader) (item []byte) {
	e := entity{Module: string(r.Sized().Bytes), Name: string(r.Sized().Bytes), Kind: r.Byte()}
	switch from := r.At; {
	case len(a.Imports) == mostImports:
		r.Fail(fmt.Errorf("it has more than %d imports", mostImports))
	case e.Kind == meter.KindFunction:
		if e.Type = r.U32(); int(e.Type) >= len(a.Types) || !crosses(a.Types[e.Type]) {
			r.Fail(fmt.Errorf("its import %.80s.%.80s has vectors, references to functions, or too many parameters", e.Module, e.Name))
		}
		item = append(sized(importsModule), export(len(a.Imports), e.Kind, e.Type)...)
		a.functions = append(a.functions, e.Type)
	case e.Kind == meter.KindMemory:
		limits(r)
		a.add(secMemory, r.Bytes[from:r.At])
	default:
		r.Fail(fmt.Errorf("it imports the table or global %.80s.%.80s, and scripts can provide only functions and a memory; "+
			"link it statically", e.Module, e.Name))
	}
	a.Imports = append(a.Imports, e)
	return item
}

func (a *adapter) adaptExport(r *wasmbin.Reader) []byte {
	e := entity{Name: string(r.Sized().Bytes), Kind: r.Byte(), Index: r.U32()}
	if e.Kind == meter.KindFunction && int(e.Index) < len(a.functions) {
		e.Type = a.functions[e.Index]
	}
	if a.Exports = append(a.Exports, e); e.Kind == meter.KindFunction && e.Index < a.imported {
		return nil // wazero can't call it, and the script has it
	}
	return export(len(a.Exports)-1, e.Kind, e.Index)
}

// adaptData keeps an active segment for the host, and leaves an empty one.
func (a *adapter) adaptData(r *wasmbin.Reader) []byte {
	const passive, withMemory = 1, 2
	switch r.U32() {
	case passive:
		return wasmbin.AppendSized([]byte{passive}, r.Sized().Bytes)
	case withMemory:
		r.U32()
	}
	op, at, end := r.Byte(), r.Signed(32), r.Byte()
	if op != opConst || end != opEnd {
		r.Fail(errors.New("it computes the address of its data; link it statically"))
	}
	a.data = append(a.data, segment{uint32(at), r.Sized().Bytes})
	return []byte{passive, 0}
}

// addIndirect adds the functions of [outline.Indirect], if the script gets the table.
func (a *adapter) addIndirect() {
	tables := wasmbin.Reader{Bytes: a.sections[secTable]}
	isFirst := func(e entity) bool { return e.Kind == meter.KindTable && e.Index == 0 }
	if tables.U32(); tables.Byte() != funcRef || !slices.ContainsFunc(a.Exports, isFirst) {
		return
	}
	items := map[byte][][]byte{}
	for n, t := range a.Types {
		code := []byte{0}
		for local := range uint32(len(t[0]) + 1) {
			code = wasmbin.AppendU32(append(code, opLocal), local)
		}
		code = append(wasmbin.AppendU32(append(code, opCallIndirect), uint32(n)), 0, opEnd)
		items[secType] = append(items[secType], slices.Concat([]byte{funcType}, sized(t[0]+string(rune(i32))), sized(t[1])))
		items[secFunction] = append(items[secFunction], wasmbin.AppendU32(nil, uint32(len(a.Types)+n)))
		items[secExport] = append(items[secExport], export(a.Indirect+n, meter.KindFunction, uint32(len(a.functions)+n)))
		items[secCode] = append(items[secCode], wasmbin.AppendSized(nil, code))
	}
	for id, added := range items {
		a.add(id, added...)
	}
}

// crosses reports whether a script can give and take the values of a function.
func crosses(signature [2]string) bool {
	return len(signature[0]) <= mostValues && len(signature[1]) <= mostValues &&
		!slices.ContainsFunc([]byte(signature[0]+signature[1]), func(t byte) bool { return !isValue(t) })
}

func isValue(t byte) bool { return t == i32 || t == i64 || t == f32 || t == f64 || t == externRef }

package meter

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

// Version is the version of the rewriting. Code that another version has rewritten must not be
// reused.
const Version = 21

// A rewritten module imports a function of the type (i64) -> (i64). The argument is the counter,
// which is negative. The result is the new value of the counter.
const (
	HostModule = "wasmatrix:meter"
	HostRefill = "refill"
	// Counter is the name under which the module exports its counter for the host. Guests are not
	// linked to each other, so no other guest can import it.
	Counter = HostModule + "/counter"
	// Added is the name of all functions that the rewriting adds. Their traps belong to their callers.
	Added = HostModule + "/added"
)

const (
	// leafMost is the maximum cost of a leaf function. Leaf functions have no loops or calls, and
	// their callers are charged for them.
	leafMost = 32
	// pieceBytes and pieceElements are the amounts of memory and of table elements that are moved
	// between two charges. An element has eight bytes. One unit pays for 16 bytes or two elements.
	pieceBytes, bytesShift       = 64 << 10, 4
	pieceElements, elementsShift = pieceBytes / 8, 1
	// pieceCost is the fixed cost of a piece.
	pieceCost = 16
	// maxFunctions limits the functions of a module, so that indices still fit into 32 bits after
	// the rewriting.
	maxFunctions = 1 << 24
)

// ErrReserved is returned for a module that uses the names reserved for metering.
var ErrReserved = errors.New("the module uses names that begin with " + HostModule + ", which are reserved")

// ErrNeedsData is returned for a module whose code refers to data that it doesn't have, for example
// after [Split].
var ErrNeedsData = errors.New("its code refers to data segments, but their number is not declared")

// Rewrite adds metering to a module. It returns an error if the module is malformed or uses
// instructions beyond WebAssembly 2.0. It doesn't validate the module: the result is valid if and
// only if the original is.
func Rewrite(module []byte) ([]byte, error) { return RewriteWith(module, optimize.All) }

// RewriteWith is like [Rewrite], with only some of the passes that optimize the code.
func RewriteWith(module []byte, passes optimize.Passes) ([]byte, error) {
	return rewrite(module, passes, thisCompiler())
}

// compiler describes the compiler that a module is rewritten for. The result is correct, and costs
// the same fuel, on any engine without mistakes.
type compiler struct {
	avoids     bool // what wazero computes wrongly on arm64
	countsDown bool // see appendCountdown
}

func thisCompiler() compiler {
	return compiler{avoids: onArm64, countsDown: runtime.GOARCH == "amd64" && patch.Name() != ""}
}

// rewrite is RewriteWith for any compiler.
func rewrite(module []byte, passes optimize.Passes, target compiler) ([]byte, error) {
	m, err := parse(module, passes, target)
	if err != nil {
		return nil, err
	}
	return m.write()
}

var (
	errHeader   = errors.New("it is not a core module of version 1")
	errEncoding = errors.New("it is not part of WebAssembly 2.0, or has an overlong encoding")
	errText     = errors.New("a name is not UTF-8")
	errOrder    = errors.New("it is unknown or out of order")
	// ErrExceptions means that a module has a tag or an instruction for exceptions.
	ErrExceptions = errors.New("exceptions are not part of WebAssembly 2.0")
)

// header is the start of every module.
var header = []byte{0, 'a', 's', 'm', 1, 0, 0, 0}

// Section ids.
const (
	secCustom   = 0
	secType     = 1
	secImport   = 2
	secFunction = 3
	secTable    = 4
	secMemory   = 5
	secGlobal   = 6
	secExport   = 7
	secStart    = 8
	secElement  = 9
	secCode     = 10
	secData     = 11
	secCount    = 12 // the number of data segments; it comes before the code
	secTag      = 13 // only for exceptions
)

// order is the position of each section in a module.
var order = map[byte]int{
	secType: 1, secImport: 2, secFunction: 3, secTable: 4, secMemory: 5, secGlobal: 6,
	secExport: 7, secStart: 8, secElement: 9, secCount: 10, secCode: 11, secData: 12,
}

// section is a section of the original module.
type section struct {
	id   byte
	body []byte
}

// module is what the rewriting needs to know about a module.
type module struct {
	compiler

	sections []section

	params          []int  // the number of parameters of each type
	returnsI32      []bool // whether each type has one result, an i32
	importedFuncs   uint32
	importedGlobals uint32
	types           []uint32 // the type of each function, imported ones first
	tables          []byte   // the element type of each table, imported ones first
	globals         uint32   // including imported ones
	mutable         []uint32 // mutable globals that are not imported and hold numbers
	lasting         string   // what the code can change besides them and the memory
	functions       []function
	edits           []edit // reused for each function that is read
	passes          optimize.Passes
	pieces          []piece // instructions that are split into pieces
	pieceAt         map[piece]uint32
	data            dataMoves
	references      references
	named           bool // a section with names has been written
	ownsMemory      bool // its memory is not imported
	refersToData    bool // its code refers to data segments
	segments        uint32
	counted         *uint32 // the number of data segments that a section before the code declares
	inGo            bool    // the module was written in Go, and its functions have names
	isProcess       bool
}

func parse(raw []byte, passes optimize.Passes, target compiler) (*module, error) {
	rest, ok := bytes.CutPrefix(raw, header)
	if !ok {
		return nil, errHeader
	}
	m := &module{pieceAt: map[piece]uint32{}, references: newReferences(), ownsMemory: true, compiler: target, passes: passes}
	last := 0
	for r := readerAt(rest, 0); r.More(); {
		id := r.Byte()
		body := r.sized()
		if r.Err != nil {
			return nil, fmt.Errorf("section %d: %w", id, r.Err)
		}
		m.sections = append(m.sections, section{id, body.Bytes})
		if id == secCustom {
			continue
		}
		if at, known := order[id]; !known || at <= last {
			return nil, fmt.Errorf("section %d: %w", id, errOrder)
		}
		last = order[id]
		if err := m.read(id, body); err != nil {
			return nil, fmt.Errorf("section %d: %w", id, err)
		}
	}
	if len(m.functions) != len(m.types)-int(m.importedFuncs) {
		return nil, fmt.Errorf("%d functions are declared, but %d have code", len(m.types)-int(m.importedFuncs), len(m.functions))
	}
	if m.refersToData && m.counted == nil {
		return nil, ErrNeedsData
	}
	m.findDraws()
	return m, nil
}

// read records what the rewriting of other sections depends on.
func (m *module) read(id byte, r *reader) error {
	switch id {
	case secType:
		return m.readTypes(r)
	case secImport:
		return m.readImports(r)
	case secFunction:
		for range r.Count() {
			if err := m.declare(r.U32()); err != nil {
				return err
			}
		}
	case secTable:
		for range r.Count() {
			m.tables = append(m.tables, r.Byte())
			r.limits()
		}
	case secGlobal:
		return m.readGlobals(r)
	case secCode:
		return m.readCode(r)
	case secData:
		return m.readData(r)
	case secCount:
		n := r.U32()
		m.counted = &n
	default:
		return nil
	}
	return r.whole()
}

// whole returns an error if the reader has failed, or if bytes are left over.
func (r *reader) whole() error {
	if r.Err == nil && r.More() {
		return fmt.Errorf("%d bytes are left over", len(r.Bytes)-r.At)
	}
	return r.Err
}

func (m *module) readTypes(r *reader) error {
	for range r.Count() {
		if form := r.Byte(); form != typeFunc && r.Err == nil {
			return fmt.Errorf("type form %#x is not part of WebAssembly 2.0", form)
		}
		params := r.Count()
		r.types(params)
		results := r.Count()
		r.types(results)
		m.params = append(m.params, int(params))
		m.returnsI32 = append(m.returnsI32, results == 1 && r.Err == nil && r.Bytes[r.At-1] == typeI32)
	}
	return r.whole()
}

func (m *module) declare(typ uint32) error {
	if uint64(typ) >= uint64(len(m.params)) {
		return fmt.Errorf("there is no type %d", typ)
	}
	if len(m.types) >= maxFunctions {
		return fmt.Errorf("it has more than %d functions", maxFunctions)
	}
	m.types = append(m.types, typ)
	return nil
}

func (m *module) readImports(r *reader) error {
	for range r.Count() {
		from := r.Take(r.U32())
		if name := r.Take(r.U32()); string(from) == processModule && string(name) == processOpen {
			m.isProcess = true
		}
		if string(from) == HostModule {
			return ErrReserved
		}
		switch kind := r.Byte(); kind {
		case 0:
			if err := m.declare(r.U32()); err != nil && r.Err == nil {
				return err
			}
			m.importedFuncs++
		case 1:
			m.tables = append(m.tables, r.Byte())
			r.limits()
		case 2:
			r.limits()
			m.ownsMemory = false
		case 3:
			r.Take(2)
			m.importedGlobals++
		default:
			return fmt.Errorf("import kind %d is not part of WebAssembly 2.0", kind)
		}
	}
	m.globals = m.importedGlobals
	return r.whole()
}

// limits reads the limits of a table or memory. Without a maximum, most is the highest index.
func (r *reader) limits() (least, most uint32) {
	flags := r.Byte()
	if flags > 1 {
		r.Fail(fmt.Errorf("limits with flags %#x are not part of WebAssembly 2.0", flags))
	}
	least, most = r.U32(), 1<<32-1
	if flags == 1 {
		most = r.U32()
	}
	return least, most
}

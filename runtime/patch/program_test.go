package patch_test

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

const (
	pageBytes = 1 << 16
	mostPages = meter.MaxMemory / pageBytes

	tableLength, segmentLength = 8, 40
	mostDepth                  = 150 // of recursion
)

// All programs begin with these functions. Each function has the type with its own index.
const (
	hostIdentity = iota // (i32) -> i32
	ownIdentity         // (i32) -> i32
	ownGrow             // (i32) -> i32; memory.grow
	ownPass             // takes and returns one of each of numbers
	firstRandom
)

// numbers are the types of parameters, results and globals.
var numbers = []valueType{i32, i64, f32, f64, v128}

// program is a random, valid module whose functions all end, with the calls that test it.
type program struct {
	random *rand.Rand

	pages, maxPages uint32
	importsMemory   bool // as the modules in a component do
	signatures      []signature
	// A trap ends a call, so large programs must risk one rarely. See risks.
	caution int

	wasm  []byte
	calls []call
}

type signature struct{ params, results []valueType }

type call struct {
	function  int
	arguments []uint64
}

func newProgram(seed []byte) *program {
	p := &program{random: rand.New(rand.NewChaCha8(sha256.Sum256(seed)))}
	p.pages = pick(p, p.random.Uint32N(3), 1, 1, 5, 1<<15-1, 1<<15, 1<<15+1, 3<<14, mostPages-1, mostPages, mostPages, mostPages)
	p.maxPages = min(pick(p, p.pages, p.pages+2, 1<<16), 1<<16)
	p.importsMemory = p.oneIn(3)
	p.signatures = slices.Repeat([]signature{{[]valueType{i32}, []valueType{i32}}}, firstRandom)
	p.signatures[ownPass] = signature{numbers, numbers}
	bodies := [][]byte{
		sized(0, opLocalGet, 0, opEnd), sized(0, opLocalGet, 0, opMemoryGrow, 0, opEnd),
		sized(0, opLocalGet, 0, opLocalGet, 1, opLocalGet, 2, opLocalGet, 3, opLocalGet, 4, opEnd),
	}
	// Small programs are easy to read when they fail. Large ones need more registers than there
	// are.
	size := pick(p, 1, 2, 3, 6, 12, 24)
	p.caution = pick(p, 1, size, size*size, 10_000)
	for range 1 + p.random.IntN(min(size, 5)) {
		s := signature{p.types(p.random.IntN(size + 1)), p.types(p.random.IntN(size + 1))}
		bodies = append(bodies, sized(newBody(p, s, size)...))
		for range 4 {
			p.calls = append(p.calls, call{len(p.signatures), p.arguments(s.params)})
		}
		p.signatures = append(p.signatures, s)
	}
	p.random.Shuffle(len(p.calls), func(a, b int) { p.calls[a], p.calls[b] = p.calls[b], p.calls[a] })
	p.wasm = p.encode(bodies)
	return p
}

func (p *program) types(n int) (types []valueType) {
	for range n {
		types = append(types, pick(p, i32, pick(p, numbers...)))
	}
	return types
}

func (p *program) arguments(types []valueType) (values []uint64) {
	for _, t := range types {
		if values = append(values, p.bits(t)); t == v128 {
			values = append(values, p.bits(t))
		}
	}
	return values
}

// bits returns a value of a type, or half of a vector.
func (p *program) bits(t valueType) uint64 {
	float := pick(p, 0, 1.5, -1, -0.5, float64(p.edge()), -float64(p.edge()), 1<<63, math.Inf(1), math.NaN())
	switch t {
	case i32:
		return uint64(pick(p, 0, p.random.Uint32N(66), -p.random.Uint32N(130), p.edge(), p.inside(16), p.random.Uint32()))
	case f32:
		return uint64(math.Float32bits(float32(float)))
	case f64:
		return math.Float64bits(float)
	case i64:
		return pick(p, p.bits(i32), -p.bits(i32), p.bits(i32)<<32|p.bits(i32))
	}
	return pick(p, p.bits(i64), p.bits(f64), p.bits(f32)<<32|p.bits(f32), p.random.Uint64())
}

// edge returns a number around 0, 2 GiB, 4 GiB, or the end of the memory before or after it grows.
func (p *program) edge() uint32 {
	at := pick(p, 0, 1<<31, p.pages*pageBytes, p.pages*pageBytes, (p.pages+1)*pageBytes)
	distance := pick(p, 0, p.random.Uint32N(18), 1<<p.random.IntN(18))
	return pick(p, at+distance, at-distance)
}

// inside returns an edge where so many bytes fit into the initial memory, unless it risks a trap.
func (p *program) inside(bytes uint32) uint32 {
	last := p.pages*pageBytes - bytes
	if p.risks(15) {
		return pick(p, p.edge(), last+1)
	}
	return min(p.edge(), last)
}

func (p *program) encode(bodies [][]byte) []byte {
	var types, functions, globals, exports, elements [][]byte
	for n, s := range p.signatures {
		types = append(types, slices.Concat([]byte{0x60}, sized(s.params...), sized(s.results...)))
		if n != hostIdentity {
			functions = append(functions, []byte{byte(n)})
			exports = append(exports, append(name(strconv.Itoa(n)), 0, byte(n)))
		}
	}
	for _, t := range numbers {
		globals = append(globals, append(p.appendConstant([]byte{t, 1}, t), opEnd))
	}
	globals = append(globals, append(appendNumber([]byte{i32, 1}, i32, p.random.Uint64N(mostDepth)), opEnd))
	data := make([]byte, segmentLength)
	for n := range data {
		data[n] = byte(p.random.Uint32())
		elements = append(elements, []byte{pick[byte](p, hostIdentity, ownIdentity)})
	}
	elements[0] = []byte{hostIdentity} // allows ref.func
	from := name(pick(p, "host", "neighbor"))
	imports, memories := [][]byte{slices.Concat(from, name("identity"), []byte{0, 0})}, [][]byte{p.limits()}
	if p.importsMemory {
		imports, memories = append(imports, slices.Concat(name("owner"), name("memory"), []byte{2}, p.limits())), nil
	}
	table := []byte{funcref, 1, tableLength, 100}
	return slices.Concat([]byte(header), section(1, types...), section(2, imports...), section(3, functions...),
		section(4, table, table), section(5, memories...), section(6, globals...), section(7, exports...),
		section(9, append([]byte{1, 0}, list(elements)...), append([]byte{0, opI32Const, 0, opEnd}, list(elements[:tableLength])...)),
		[]byte{12, 1, 1}, section(10, bodies...), section(11, append([]byte{1}, sized(data...)...)))
}

// neighbor returns a module whose function identity uses a memory and a global of its own. Its
// callers must get theirs back.
func neighbor() []byte {
	code := sized(0, opI32Const, 0, opLocalGet, 0, 0x36, 0, 0, opI32Const, 0, 0x28, 0, 0, opGlobalSet, 0, opGlobalGet, 0, opEnd)
	return slices.Concat([]byte(header), section(1, []byte{0x60, 1, i32, 1, i32}), section(3, []byte{0}), section(5, []byte{0, 1}),
		section(6, []byte{i32, 1, opI32Const, 0, opEnd}), section(7, append(name("identity"), 0, 0)), section(10, code))
}

// owner returns the module from which the program imports its memory.
func (p *program) owner() []byte {
	return slices.Concat([]byte(header), section(5, p.limits()), section(7, append(name("memory"), 2, 0)))
}

func (p *program) limits() []byte {
	return binary.AppendUvarint(binary.AppendUvarint([]byte{1}, uint64(p.pages)), uint64(p.maxPages))
}

func (p *program) appendConstant(to []byte, t valueType) []byte {
	switch t {
	case funcref:
		return append(to, pick(p, []byte{opRefNull, funcref}, []byte{opRefFunc, hostIdentity}, []byte{opRefFunc, ownIdentity})...)
	case v128:
		to = binary.LittleEndian.AppendUint64(append(to, opVector, vectorConst), p.bits(t))
		return binary.LittleEndian.AppendUint64(to, p.bits(t))
	}
	return appendNumber(to, t, p.bits(t))
}

// risks reports whether to generate something that may trap, at most in one of n cases.
func (p *program) risks(n int) bool { return p.oneIn(n * p.caution) }

func (p *program) oneIn(n int) bool { return p.random.IntN(n) == 0 }

func pick[T any](p *program, from ...T) T { return from[p.random.IntN(len(from))] }

const header = "\x00asm\x01\x00\x00\x00"

func section(id byte, items ...[]byte) []byte { return append([]byte{id}, sized(list(items)...)...) }

func list(items [][]byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(items))), slices.Concat(items...)...)
}

func sized(content ...byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(content))), content...)
}

func name(s string) []byte { return sized([]byte(s)...) }

func appendNumber(to []byte, t valueType, bits uint64) []byte {
	n := int64(bits)
	switch t {
	case f32:
		return binary.LittleEndian.AppendUint32(append(to, opF32Const), uint32(bits))
	case f64:
		return binary.LittleEndian.AppendUint64(append(to, opF64Const), bits)
	case i32:
		to, n = append(to, opI32Const), int64(int32(bits))
	case i64:
		to = append(to, opI64Const)
	}
	for ; n < -64 || n > 63; n >>= 7 {
		to = append(to, byte(n)|0x80)
	}
	return append(to, byte(n)&0x7f)
}

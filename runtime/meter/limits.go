package meter

import "fmt"

// Limits on the number of items. A few bytes define an item, but the host needs up to a kilobyte
// for it.
const (
	// maxTables is the maximum number of tables. Browsers have the same limit (WebAssembly
	// JavaScript Interface, section 9).
	maxTables = 100_000
	// maxLocals is the maximum number of locals of a function. Browsers allow 50,000.
	maxLocals = 1 << 20
	// maxAllLocals is the maximum number of locals of all functions. Each takes a byte on every node
	// that runs the module. CPython has 17,020.
	maxAllLocals = 10_000_000
	// maxParams and maxResults apply to the types of functions and blocks. Browsers allow 1,000 of
	// each. CPython has functions with 18 parameters. Compilers rarely generate more than one
	// result. 14 KB of blocks with 1,000 results took 8 s to compile, and 10 KB of calls took 870 MB.
	maxParams, maxResults = 100, 16
)

// mostItems is the maximum number of items in a section. Without it, a million globals take 86 MB
// per instance, and loading a million types takes 5 s.
var mostItems = map[byte]struct {
	items uint32
	what  string
}{
	secType:     {10_000, "types"},
	secImport:   {100_000, "imports"},
	secFunction: {1_000_000, "functions"},
	secTable:    {maxTables, "tables"},
	secGlobal:   {10_000, "globals"},
	secExport:   {100_000, "exports"},
	secElement:  {100_000, "element segments"},
	secCode:     {1_000_000, "functions"},
	secData:     {100_000, "data segments"},
}

// TooManyError is returned for a module with too many items.
type TooManyError struct{ What string }

func (e *TooManyError) Error() string { return "it has " + e.What }

// within returns an error if n items are too many.
func within(n, limit uint64, what string) error {
	if n <= limit {
		return nil
	}
	return &TooManyError{fmt.Sprintf("%d %s, more than the limit of %d", n, what, limit)}
}

// checkCount checks the number of items in a section.
func checkCount(id byte, section []byte) error {
	limit, some := mostItems[id]
	if !some {
		return nil
	}
	r := readerAt(section, 0)
	n := r.Count()
	if r.Err != nil {
		return r.Err
	}
	return within(uint64(n), uint64(limit.items), limit.what)
}

// limitedTypes skips the parameters or results of a type.
func (r *reader) limitedTypes(limit uint64, what string) {
	n := r.Count()
	if err := within(uint64(n), limit, what); err != nil {
		r.Fail(err)
	}
	r.types(n)
}

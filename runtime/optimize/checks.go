package optimize

import (
	"cmp"
	"math"
	"slices"
)

// mostWrapped limits the locals that hold wrapped addresses.
const mostWrapped = 32

// merger is the pass [Checks]. wazero leaves out a bounds check if the same value has passed one
// that reaches as far. So in straight code, the accesses through one local get one value, and its
// first check reaches as far as all of them. They would all have run, so a trap only comes earlier.
type merger struct {
	*Function
	probes bool
	stack  []operand
	groups []group
	// latest has the index of the group for each base's current value.
	latest map[base]int
	copies map[uint32]uint32 // the local with the wrapped value of another one
	edits  []edit
}

// base is the source of addresses: a local of the type i32, or one of the type i64 that is wrapped.
type base struct {
	local   uint32
	wrapped bool
}

// operand is a value on the stack.
type operand struct {
	at    int // the local.get that has pushed it, or -1
	group int
}

// group has the accesses through one value of a base.
type group struct {
	base
	gets []int // the local.get of each access
	// first is how far the access that runs first reaches behind the address, and most how far all do.
	first, most uint64
}

// widths has the number of bytes of each load and store.
var widths = [...]uint64{4, 8, 4, 8, 1, 1, 2, 2, 1, 1, 2, 2, 4, 4, 4, 8, 4, 8, 1, 2, 1, 2, 4}

func (f *Function) mergeChecks(probes bool) bool {
	m := &merger{Function: f, probes: probes, latest: map[base]int{}, copies: map[uint32]uint32{}}
	for at := 0; at < len(f.Code); at++ {
		i := f.Code[at]
		pops, pushes, straight := effect(i.Op)
		switch {
		case !straight:
			m.finish()
			continue
		case i.Op == opLocalGet:
			b := base{i.Index, f.Code[at+1].Op == opI32WrapI64}
			m.stack = append(m.stack, operand{at, m.groupOf(b)})
			if b.wrapped {
				at++
			}
			continue
		case i.writes():
			delete(m.latest, base{i.Index, false})
			delete(m.latest, base{i.Index, true})
		case i.Op >= opFirstLoad && i.Op <= opLastStore && pops <= len(m.stack):
			m.access(m.stack[len(m.stack)-pops], uint64(i.Value)+widths[i.Op-opFirstLoad])
		}
		m.stack = m.stack[:max(len(m.stack)-pops, 0)]
		if pushes {
			m.stack = append(m.stack, operand{at: -1})
		}
	}
	return f.apply(m.edits)
}

// groupOf returns the index of the group for the current value of a base.
func (m *merger) groupOf(b base) int {
	n, ok := m.latest[b]
	if !ok {
		n = len(m.groups)
		m.latest[b], m.groups = n, append(m.groups, group{base: b})
	}
	return n
}

// access records a load or store that ends reach bytes behind its address.
func (m *merger) access(address operand, reach uint64) {
	if address.at < 0 || reach > math.MaxUint32 {
		return
	}
	g := &m.groups[address.group]
	g.gets, g.first, g.most = append(g.gets, address.at), cmp.Or(g.first, reach), max(g.most, reach)
}

// finish ends a piece of straight code.
func (m *merger) finish() {
	for _, g := range m.groups {
		if len(g.gets) > 1 {
			m.merge(g)
		}
	}
	m.stack, m.groups = m.stack[:0], m.groups[:0]
	clear(m.latest)
}

// merge makes the accesses of a group share a check.
func (m *merger) merge(g group) {
	first, local := slices.Min(g.gets), g.local
	behind, code := first+1, []Instruction(nil)
	if g.wrapped {
		var ok bool
		if local, ok = m.copyOf(g.local); !ok {
			return
		}
		behind, code = first+2, []Instruction{added(opLocalTee, local)}
		for _, at := range g.gets {
			if at != first {
				m.edits = append(m.edits, edit{at, 2, []Instruction{added(opLocalGet, local)}})
			}
		}
	}
	if m.probes && g.most > g.first { // wazero drops the load, but keeps its check
		probe := Instruction{Op: opI32Load8U, Value: uint32(g.most - 1), Added: true}
		code = append(code, probe, added(opDrop, 0), added(opLocalGet, local))
	}
	if code != nil {
		m.edits = append(m.edits, edit{behind, 0, code})
	}
}

// copyOf returns the local that holds the wrapped value of another one.
func (m *merger) copyOf(local uint32) (uint32, bool) {
	if _, ok := m.copies[local]; !ok && len(m.copies) < mostWrapped {
		m.copies[local] = m.addLocal()
	}
	wrapped, ok := m.copies[local]
	return wrapped, ok
}

package meter

import (
	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// charge is what a call of a function or an iteration of a loop costs, without the loops in it.
type charge struct {
	cost  int64    // of all its code
	leafs []uint32 // called functions, which may be leaves
	// path is the cost of the longest path to the current instruction, and longest that of all paths.
	// Both count each called function as the largest leaf.
	path, longest int64
}

// follow adds an instruction to the charge of the innermost label, before the instruction opens or
// closes one. Within a charge, all branches lead forwards.
func (f *function) follow(i *instruction, cost int64, open []label) {
	in := &open[len(open)-1]
	c := &f.charges[in.charge]
	c.cost += cost
	if c.path += cost; i.op == opCall {
		c.path += leafMost
	}
	c.longest = max(c.longest, c.path)
	switch i.op {
	case opBr, opBrIf, opBrTable:
		r, targets := readerAt(f.raw, i.at+1), uint32(1)
		if i.op == opBrTable {
			targets += r.U32()
		}
		for range targets {
			if depth := r.U32(); uint64(depth) < uint64(len(open)) {
				to := &open[len(open)-1-int(depth)]
				to.atEnd = max(to.atEnd, f.charges[to.charge].path)
			}
		}
		if i.op != opBrIf {
			c.path = 0
		}
	case opReturn, opUnreachable:
		c.path = 0
	case opElse:
		in.atEnd, c.path = max(in.atEnd, c.path), in.atStart
	case opEnd:
		c.path = max(c.path, in.atEnd, in.atStart)
	}
}

// leafCost returns the cost of a called function that its caller is charged for.
func (m *module) leafCost(index uint32) int64 {
	if index < m.importedFuncs {
		return 0
	}
	if f := &m.functions[index-m.importedFuncs]; f.leaf {
		return f.cost
	}
	return 0
}

// appendEntry appends the charge for a call of the function.
func (f *function) appendEntry(to []byte, m *module) []byte {
	switch {
	case f.leaf:
		return to
	case m.countsDown:
		return m.appendCountdown(to, f.charges[0])
	}
	return m.appendPay(m.appendCharge(to, f.charges[0]), f.left())
}

// appendCountdown appends a charge that the patched compiler turns into two machine instructions.
// That depends on these exact bytes, and on the called function being the last one.
func (m *module) appendCountdown(to []byte, c charge) []byte {
	const i64LtS = 0x53
	to = wasmbin.AppendU32(append(m.appendCharge(to, c), opGlobalSet), m.counter())
	to = wasmbin.AppendU32(append(to, opGlobalGet), m.counter())
	to = append(to, opI64Const, 0, i64LtS, opIf, blockEmpty, opCall)
	return append(wasmbin.AppendU32(to, m.firstAdded()+m.added()-1), opEnd)
}

// refilling returns the code of the function that a countdown calls.
func (m *module) refilling() []byte {
	code := wasmbin.AppendU32([]byte{0, opGlobalGet}, m.counter())
	code = wasmbin.AppendU32(append(code, opCall), m.refill())
	return append(wasmbin.AppendU32(append(code, opGlobalSet), m.counter()), opEnd)
}

// appendLoop appends the start of a loop. Without countdowns, another loop around it calls the
// host. If the inner loop contained the call, all values that change in the loop would have to be
// stored in memory in every iteration, as the compiler keeps no registers across calls.
func (f *function) appendLoop(to []byte, m *module, e edit) []byte {
	head := f.raw[e.at:e.end]
	to = append(to, head...)
	if m.countsDown {
		return m.appendCountdown(to, f.charges[e.n])
	}
	to = append(to, opBlock, blockEmpty)
	to = wasmbin.AppendU32(append(to, opLocalGet), f.left())
	to = append(to, opI64Const, 0, opI64GeS, opBrIf, 0)
	to = wasmbin.AppendU32(append(to, opLocalGet), f.left())
	to = wasmbin.AppendU32(append(to, opCall), m.refill())
	to = wasmbin.AppendS64(append(to, opI64Const), m.costOf(f.charges[e.n])) // the loop charges it again
	to = wasmbin.AppendU32(append(to, opI64Add, opGlobalSet), m.counter())
	to = append(append(to, opEnd), head...)
	to = m.appendCharge(to, f.charges[e.n])
	to = wasmbin.AppendU32(append(to, opLocalTee), f.left())
	to = wasmbin.AppendU32(append(to, opGlobalSet), m.counter())
	to = wasmbin.AppendU32(append(to, opLocalGet), f.left())
	// Branch on the sign bit, as wazero needs more instructions for a comparison.
	return append(to, opI64Const, 0x3f, opI64ShrU, opI32WrapI64, opBrIf, 1)
}

// costOf returns the lower of two bounds. The loop of an interpreter has much code, but short
// paths.
func (m *module) costOf(c charge) int64 {
	cost := c.cost
	for _, called := range c.leafs {
		cost += m.leafCost(called)
	}
	if m.passes&optimize.Paths != 0 {
		cost = min(cost, c.longest+1)
	}
	return max(cost, 1)
}

// appendCharge appends code that pushes the value of the counter after a charge.
func (m *module) appendCharge(to []byte, c charge) []byte {
	to = wasmbin.AppendU32(append(to, opGlobalGet), m.counter())
	return append(wasmbin.AppendS64(append(to, opI64Const), m.costOf(c)), opI64Sub)
}

// appendPay appends code that stores the value on the stack in the counter, and calls the host if
// it is negative.
func (m *module) appendPay(to []byte, left uint32) []byte {
	to = wasmbin.AppendU32(append(to, opLocalTee), left)
	to = wasmbin.AppendU32(append(to, opGlobalSet), m.counter())
	to = append(to, opBlock, blockEmpty)
	to = wasmbin.AppendU32(append(to, opLocalGet), left)
	to = append(to, opI64Const, 0, opI64GeS, opBrIf, 0)
	to = wasmbin.AppendU32(append(to, opLocalGet), left)
	to = wasmbin.AppendU32(append(to, opCall), m.refill())
	to = wasmbin.AppendU32(append(to, opLocalTee), left)
	to = wasmbin.AppendU32(append(to, opGlobalSet), m.counter())
	return append(to, opEnd)
}

// counter and refill are the indices of the counter, which comes after the module's own globals,
// and of the host's function.
func (m *module) counter() uint32 { return m.globals }
func (m *module) refill() uint32  { return m.importedFuncs }

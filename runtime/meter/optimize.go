package meter

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// original is a function before the passes.
type original struct {
	raw    []byte // locals and code
	params int
}

// optimized is a function after the passes.
type optimized struct {
	raw []byte // locals and code
	// free has the offsets of added instructions in raw, in ascending order. They cost nothing, so
	// a guest never pays more than for the original.
	free []int
	// heavy is true if the original has a loop, or costs more than a leaf. The result must not become
	// a leaf then: its callers would pay for it, even where they skip the call.
	heavy bool
	// branchy is where the code begins in raw if the passes have added branches, and otherwise 0.
	branchy int
}

// optimizeAll optimizes functions on all processors. The result doesn't depend on their number.
func optimizeAll(all []original, passes optimize.Passes) []optimized {
	results := make([]optimized, len(all))
	var taken atomic.Int64
	var bug atomic.Pointer[any]
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(all)) {
		workers.Go(func() {
			defer func() {
				if p := recover(); p != nil {
					bug.Store(&p)
				}
			}()
			var o optimizer
			for n := taken.Add(1) - 1; n < int64(len(all)); n = taken.Add(1) - 1 {
				results[n] = o.run(all[n], passes)
			}
		})
	}
	if workers.Wait(); bug.Load() != nil {
		panic(*bug.Load()) // on this goroutine, it affects only this module
	}
	// Bound has only checked the effort of compiling the originals.
	var added effort
	var o optimizer
	for n, f := range results {
		if f.branchy > 0 && (added.add(readerAt(f.raw, f.branchy)) != nil || added.squares > maxBranching) {
			results[n] = o.run(all[n], passes&^optimize.Jumps)
		}
	}
	return results
}

// optimizer passes one function after another to package optimize.
type optimizer struct {
	f    optimize.Function
	cost int64 // of the original
}

// run optimizes a function. It returns the original if that is malformed, or if nothing has
// changed.
func (o *optimizer) run(f original, passes optimize.Passes) optimized {
	raw := f.raw
	r := readerAt(raw, 0)
	groups := r.Count()
	declared := r.At
	if !o.readLocals(r, groups, f.params) {
		return optimized{raw: raw}
	}
	declarations, locals := raw[declared:r.At], len(o.f.Locals)
	if !o.readCode(r) {
		return optimized{raw: raw}
	}
	heavy := o.cost > leafMost || slices.ContainsFunc(o.f.Code, func(i optimize.Instruction) bool { return i.Op == opLoop })
	tables := len(o.f.Tables)
	if !o.f.Run(passes) {
		return optimized{raw: raw}
	}
	more := o.f.Locals[locals:]
	out := optimized{raw: make([]byte, 0, len(raw)+len(raw)/4), heavy: heavy}
	out.raw = append(wasmbin.AppendU32(out.raw, groups+uint32(len(more))), declarations...)
	for _, typ := range more {
		out.raw = append(out.raw, 1, typ)
	}
	if len(o.f.Tables) > tables {
		out.branchy = len(out.raw)
	}
	for _, i := range o.f.Code {
		if i.Added {
			out.free = append(out.free, len(out.raw))
		}
		if i.To > 0 {
			out.raw = append(out.raw, raw[i.From:i.To]...)
		} else {
			out.raw = o.appendNew(out.raw, i)
		}
	}
	return out
}

// readLocals reads the declarations of locals, and reports whether the function can be optimized.
func (o *optimizer) readLocals(r *reader, groups uint32, params int) bool {
	o.f.Params, o.f.Locals = uint32(params), o.f.Locals[:0]
	for range groups {
		n, typ := r.U32(), r.Byte()
		if uint64(len(o.f.Locals))+uint64(n) > maxLocals-optimize.MostLocals {
			return false
		}
		for range n {
			o.f.Locals = append(o.f.Locals, typ)
		}
	}
	return r.Err == nil
}

// readCode reads the instructions, and reports whether they are well-formed.
func (o *optimizer) readCode(r *reader) bool {
	f := &o.f
	f.Code, f.Tables, o.cost = f.Code[:0], f.Tables[:0], 1
	var i instruction
	for open := uint32(1); open > 0; {
		if r.next(&i) != nil {
			return false
		}
		decoded := optimize.Instruction{Op: i.op, Index: i.index, From: uint32(i.at), To: uint32(i.end)}
		operands := readerAt(r.Bytes, i.at+1)
		switch op := i.op; {
		case local(op) && i.index >= f.Params+uint32(len(f.Locals)):
			return false
		case op == opBlock || op == opLoop || op == opIf:
			decoded.Void = operands.Byte() == blockEmpty && !i.typed
			open++
		case op == opEnd:
			open--
		case op == opBr || op == opBrIf:
			if decoded.Index = operands.U32(); decoded.Index >= open {
				return false
			}
		case op == opBrTable:
			labels := make([]uint32, operands.U32()+1)
			for n := range labels {
				labels[n] = operands.U32()
			}
			if slices.Max(labels) >= open {
				return false
			}
			decoded.Index, f.Tables = uint32(len(f.Tables)), append(f.Tables, labels)
		case op == opI32Const:
			value := operands.Signed(33)
			if decoded.Value = uint32(value); int64(int32(value)) != value {
				return false
			}
		case op == opMisc:
			decoded.Index = i.sub
		case op == opI64Const:
			decoded.Value = uint32(operands.Signed(64))
		case accesses(op):
			operands.U32() // the alignment
			decoded.Value = operands.U32()
		}
		if operands.Err != nil {
			return false
		}
		f.Code, o.cost = append(f.Code, decoded), o.cost+i.cost()
	}
	return !r.More()
}

// appendNew appends an instruction that a pass has created.
func (o *optimizer) appendNew(to []byte, i optimize.Instruction) []byte {
	to = append(to, i.Op)
	switch op := i.Op; {
	case op == opBlock || op == opLoop:
		return append(to, blockEmpty)
	case op == opBr || op == opBrIf || local(op):
		return wasmbin.AppendU32(to, i.Index)
	case op == opBrTable:
		labels := o.f.Tables[i.Index]
		to = wasmbin.AppendU32(to, uint32(len(labels)-1))
		for _, label := range labels {
			to = wasmbin.AppendU32(to, label)
		}
	case accesses(op):
		return wasmbin.AppendU32(append(to, 0), i.Value)
	case op == opI32Const || op == opI64Const:
		return wasmbin.AppendS64(to, int64(int32(i.Value)))
	case op == opF32Const:
		return append(to, 0, 0, 0, 0)
	case op == opF64Const:
		return append(to, 0, 0, 0, 0, 0, 0, 0, 0)
	}
	return to
}

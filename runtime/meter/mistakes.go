package meter

import (
	"runtime"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// onArm64 makes the rewriting avoid two mistakes of wazero 1.12.0 on that processor:
//   - If it is short of registers, it stores a remainder in memory before it is complete.
//   - i32.popcnt also counts the upper half of a register, which i32.load8_s may fill with ones.
const onArm64 = runtime.GOARCH == "arm64"

const (
	i32Popcnt = 0x69
	i64Popcnt = 0x7b
	i32DivS   = 0x6d
	i32RemS   = 0x6f
	i32RemU   = 0x70
	i32Mul    = 0x6c
	i32Eq     = 0x46
	i64DivS   = 0x7f
	i64RemS   = 0x81
	i64RemU   = 0x82
	i64Mul    = 0x7e
	i64Eq     = 0x51
)

// avoidMistakes adds an edit if wazero would compile an instruction wrongly.
func (m *module) avoidMistakes(f *function, i *instruction) {
	switch {
	case m.mayHaveUpperHalf(i, f.raw):
		f.edits = append(f.edits, edit{instruction: instruction{at: i.end, end: i.end}, kind: cleared})
	case m.avoids && isRemainder(i.op):
		f.remainders.need(i.op)
		f.edits = append(f.edits, edit{instruction: *i, kind: divided})
	case m.avoids && i.op == i32Popcnt:
		f.edits = append(f.edits, edit{instruction: *i, kind: widened})
	}
}

// remainders says for which types a function needs the locals dividend and divisor.
type remainders struct{ i32, i64 bool }

func (r *remainders) need(op byte) {
	r.i32 = r.i32 || op == i32RemS || op == i32RemU
	r.i64 = r.i64 || op == i64RemS || op == i64RemU
}

func isRemainder(op byte) bool {
	return op == i32RemS || op == i32RemU || op == i64RemS || op == i64RemU
}

// appendRemainder appends code that computes a remainder as a - a/b*b. A signed division by -1 may
// overflow, so it divides by 1, which has the same remainder.
func (f *function) appendRemainder(to []byte, op byte) []byte {
	divS, remS, mul, sub, eq, constant := byte(i32DivS), byte(i32RemS), byte(i32Mul), byte(i32Sub), byte(i32Eq), byte(opI32Const)
	dividend := f.firstOperand()
	if op == i64RemS || op == i64RemU {
		divS, remS, mul, sub, eq, constant = i64DivS, i64RemS, i64Mul, opI64Sub, i64Eq, opI64Const
		if f.remainders.i32 {
			dividend += 2
		}
	}
	divisor := dividend + 1
	to = wasmbin.AppendU32(append(to, opLocalSet), divisor)
	if op == remS {
		to = wasmbin.AppendU32(append(to, constant, 1, opLocalGet), divisor)
		to = wasmbin.AppendU32(append(to, opLocalGet), divisor)
		to = append(to, constant, 0x7f, eq, opSelect) // 0x7f is -1
		to = wasmbin.AppendU32(append(to, opLocalSet), divisor)
	}
	to = wasmbin.AppendU32(append(to, opLocalTee), dividend)
	to = wasmbin.AppendU32(append(to, opLocalGet), dividend)
	to = wasmbin.AppendU32(append(to, opLocalGet), divisor)
	to = append(to, divS+op-remS)
	to = wasmbin.AppendU32(append(to, opLocalGet), divisor)
	return append(to, mul, sub)
}

package meter

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// step adds its own cost to the global.
var step = []byte{opGlobalGet, 0, opI32Const, 3, i32Add, opGlobalSet, 0}

// branching returns random code whose branches depend on the parameter. labels says for each open
// one whether a branch to it leads forwards.
func branching(r *rand.Rand, labels []bool) (code []byte) {
	const i32And = 0x71
	target := func() byte {
		for {
			if depth := r.IntN(len(labels)); labels[len(labels)-1-depth] {
				return byte(depth)
			}
		}
	}
	inner := func(forwards bool) []byte { return branching(r, append(slices.Clone(labels), forwards)) }
	for range r.IntN(7 - len(labels)) {
		bit := []byte{opLocalGet, 0, opI32Const, 1 << r.IntN(4), i32And}
		switch code = append(code, bytes.Repeat(step, r.IntN(2)*r.IntN(40))...); r.IntN(8) {
		case 0:
			code = slices.Concat(code, bit, []byte{opIf, blockEmpty}, inner(true), []byte{opEnd})
		case 1:
			code = slices.Concat(code, bit, []byte{opIf, blockEmpty}, inner(true), []byte{opElse}, inner(true), []byte{opEnd})
		case 2:
			code = slices.Concat(code, []byte{opBlock, blockEmpty}, inner(true), []byte{opEnd})
		case 3:
			code = slices.Concat(code, []byte{opLoop, blockEmpty}, inner(false), []byte{opEnd})
		case 4:
			code = slices.Concat(code, bit, []byte{opBrIf, target()})
		case 5:
			code = slices.Concat(code, bit, []byte{opBrTable, 1, target(), target()})
		case 6:
			code = append(code, opBr, target())
		case 7:
			code = append(code, opLocalGet, 0, opReturn)
		}
	}
	return code
}

// costs calls a function with 16 arguments, and returns what each call has paid and done.
func costs(t *testing.T, target compiler, body []byte) (paid, done []int64) {
	t.Helper()
	wasm, err := rewrite(one(slices.Concat(bytes.Repeat(step, leafMost), body, []byte{opLocalGet, 0, opEnd})...),
		optimize.Paths, target)
	if err != nil {
		t.Fatal(err)
	}
	b := &budget{quantum: 50, left: 1 << 40}
	m, err := b.instantiate(t, wasm)
	if err != nil {
		t.Fatal(err)
	}
	used := func() int64 { return b.spent + b.given - int64(m.ExportedGlobal(Counter).Get()) }
	for argument := range uint64(16) {
		fuel, steps := used(), m.ExportedGlobal("g").Get()
		if _, err := m.ExportedFunction("f").Call(t.Context(), argument); err != nil {
			t.Fatal(err)
		}
		paid, done = append(paid, used()-fuel), append(done, int64(m.ExportedGlobal("g").Get()-steps))
	}
	return paid, done
}

func TestEachPathIsPaidForAlikeWithEachCompiler(t *testing.T) {
	for seed := range uint64(300) {
		body := slices.Concat([]byte{opBlock, blockEmpty}, branching(rand.New(rand.NewPCG(seed, 0)), []bool{true}), []byte{opEnd},
			bytes.Repeat(step, 50))
		paid, done := costs(t, compiler{countsDown: true}, body)
		if other, _ := costs(t, compiler{}, body); !slices.Equal(paid, other) {
			t.Fatalf("seed %d: %v with countdowns, %v without", seed, paid, other)
		}
		for n := range paid {
			if paid[n] < done[n] {
				t.Fatalf("seed %d, argument %d: it has paid %d for %d", seed, n, paid[n], done[n])
			}
		}
	}
}

func TestOnlyTheLongestPathIsCharged(t *testing.T) {
	long := bytes.Repeat(step, 100)
	paid, done := costs(t, thisCompiler(),
		slices.Concat([]byte{opLocalGet, 0, opIf, blockEmpty}, long, []byte{opElse}, long, []byte{opEnd}))
	if paid[0] != done[0]+2 { // for the call and the if
		t.Errorf("it has paid %d for %d", paid[0], done[0])
	}
}

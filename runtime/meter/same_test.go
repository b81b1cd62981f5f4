package meter

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// FuzzSameResults generates modules and checks that metering doesn't change results, traps, memory
// or globals.
func FuzzSameResults(f *testing.F) {
	random := rand.NewChaCha8([32]byte{})
	for range 40 {
		seed := make([]byte, 600)
		_, _ = random.Read(seed) // never fails
		f.Add(seed)
	}
	s := newPair(f)
	f.Fuzz(func(t *testing.T, choices []byte) { s.compare(t, choices) })
}

func TestMeteringDoesNotChangeResults(t *testing.T) {
	s := newPair(t)
	random := rand.NewChaCha8([32]byte{1})
	ran := 0
	for range 150 {
		choices := make([]byte, 800)
		_, _ = random.Read(choices) // never fails
		ran += s.compare(t, choices)
	}
	if ran < 150 { // some functions never end
		t.Errorf("only %d calls ended and could be compared", ran)
	}
}

// pair runs modules with and without metering.
type pair struct {
	plain, metered wazero.Runtime
	left           int64 // the remaining budget of the metered module
	given          int64 // units of the last refill
	quanta         *rand.Rand
}

var errUsedUp = errors.New("used up")

func newPair(t testing.TB) *pair {
	t.Helper()
	ctx := context.Background()
	// A module that never ends without metering, but does with it, must be found, too.
	s := &pair{plain: wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfig().WithCloseOnContextDone(true)),
		metered: wazero.NewRuntime(ctx)}
	t.Cleanup(func() { _ = errors.Join(s.plain.Close(ctx), s.metered.Close(ctx)) })
	addHost(t, s.metered, func(left int64) int64 {
		if s.left -= s.given - left; s.left < 0 {
			panic(errUsedUp)
		}
		s.given = s.quanta.Int64N(1 << s.quanta.IntN(10)) // small enough to refill at any charge
		return s.given
	})
	return s
}

// splitAndRewrite does what nodes do with large modules.
func splitAndRewrite(wasm []byte, target compiler) ([]byte, Image, error) {
	if code, image, ok := Split(wasm); ok {
		if out, err := rewrite(code, optimize.All, target); !errors.Is(err, ErrNeedsData) {
			return out, image, err
		}
	}
	out, err := rewrite(wasm, optimize.All, target)
	return out, Image{}, err
}

// compare runs all functions and returns how many ended.
func (s *pair) compare(t *testing.T, choices []byte) (ended int) {
	t.Helper()
	wasm := generate(choices)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	s.given, s.quanta = 0, rand.New(rand.NewChaCha8(sha256.Sum256(choices)))
	config := wazero.NewModuleConfig().WithName("")
	plain, err := s.plain.InstantiateWithConfig(ctx, wasm, config)
	if err != nil {
		t.Fatalf("the generated module is not valid: %v", err)
	}
	defer func() { _ = plain.Close(ctx) }()
	code, image, err := splitAndRewrite(wasm, compiler{onArm64 || s.quanta.IntN(2) == 1, s.quanta.IntN(2) == 1})
	if err != nil {
		t.Fatal(err)
	}
	metered, err := s.metered.InstantiateWithConfig(ctx, code, config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = metered.Close(ctx) }()
	if err := image.Load(metered); err != nil {
		t.Fatal(err)
	}
	args := [][]uint64{{3, 1 << 40}, {}, {0x4009000000000000}, {1 << 33, 5, 0x3f800000}, {7}, {0x40000000, 1}}
	for n := range functions {
		s.left = 100_000
		name := fmt.Sprint(n)
		after, afterErr := metered.ExportedFunction(name).Call(ctx, args[n]...)
		if errors.Is(afterErr, errUsedUp) || afterErr != nil && said(afterErr) == "wasm error: stack overflow" {
			return ended // from now on, memory and globals differ
		}
		before, beforeErr := plain.ExportedFunction(name).Call(ctx, args[n]...)
		if fmt.Sprint(before) != fmt.Sprint(after) || (beforeErr == nil) != (afterErr == nil) ||
			beforeErr != nil && said(beforeErr) != said(afterErr) {
			t.Fatalf("function %d: %v, %v without metering; %v, %v with metering\n%x", n, before, beforeErr, after, afterErr, wasm)
		}
		ended++
		ours, _ := plain.Memory().Read(0, plain.Memory().Size())
		theirs, _ := metered.Memory().Read(0, metered.Memory().Size())
		if !bytes.Equal(ours, theirs) {
			t.Fatalf("after function %d the memory differs\n%x", n, wasm)
		}
		for _, global := range []string{"a", "b", "c", "d"} {
			if a, b := plain.ExportedGlobal(global).Get(), metered.ExportedGlobal(global).Get(); a != b {
				t.Fatalf("after function %d, global %s is %x without metering, %x with metering\n%x", n, global, a, b, wasm)
			}
		}
	}
	return ended
}

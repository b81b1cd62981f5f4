//go:build all

package runtime

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// BenchmarkTouch compares a Go guest that touches 5 MB of memory with the same guest in wazero
// alone. In a virtual machine, the first access to a page is expensive.
func BenchmarkTouch(b *testing.B) {
	ctx, path := b.Context(), guest.Go(b, "testdata/touch")
	e := newEngine(b)
	m := compile(b, e, path)
	wasm, err := os.ReadFile(path)
	if err != nil {
		b.Fatal(err)
	}
	bare := wazero.NewRuntime(ctx)
	defer func() { _ = bare.Close(ctx) }()
	wasi_snapshot_preview1.MustInstantiate(ctx, bare)
	code, err := bare.CompileModule(ctx, wasm)
	if err != nil {
		b.Fatal(err)
	}
	var ours, theirs []time.Duration
	for b.Loop() {
		began := time.Now()
		i, err := e.Instantiate(ctx, m, Spec{MemoryLimit: 64 * mib})
		if err != nil {
			b.Fatal(err)
		}
		if exit := i.Run(ctx); !exit.HasCode || exit.Code != 0 {
			b.Fatalf("%+v", exit)
		}
		between := time.Now()
		other, err := bare.InstantiateModule(ctx, code, wazero.NewModuleConfig().WithName(""))
		if err != nil {
			b.Fatal(err)
		}
		_ = other.Close(ctx) // it has ended
		ours, theirs = append(ours, between.Sub(began)), append(theirs, time.Since(between))
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	p50 := len(ours) / 2
	b.ReportMetric(float64(ours[p50].Microseconds()), "p50-µs")
	b.ReportMetric(float64(theirs[p50].Microseconds()), "bare-p50-µs")
	b.ReportMetric(float64(ours[p50])/float64(theirs[p50]), "times")
}

package runtime

import (
	"context"
	goruntime "runtime"
	"sync"
	"testing"
)

func TestProcessorsAreRaisedOnce(t *testing.T) {
	before := goruntime.GOMAXPROCS(0)
	defer goruntime.GOMAXPROCS(before)
	for _, fixed := range []bool{true, false} {
		raise := processorRaiser(!fixed)
		var all sync.WaitGroup
		for range 6 {
			all.Go(raise)
		}
		all.Wait()
		want := before
		if !fixed {
			want++
		}
		if got := goruntime.GOMAXPROCS(0); got != want {
			t.Errorf("fixed %v: GOMAXPROCS is %d, want %d", fixed, got, want)
		}
	}
}

// Only the first guest adds a processor.
func TestGuestsHaveProcessorsRaised(t *testing.T) {
	before := goruntime.GOMAXPROCS(0)
	defer goruntime.GOMAXPROCS(before)
	e, err := New(t.Context(), Config{RaiseProcessors: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := e.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	for range 2 {
		m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
		if err != nil {
			t.Fatal(err)
		}
		run(t, e, m, Spec{})
		if got := goruntime.GOMAXPROCS(0); got != before+spareProcessors {
			t.Errorf("GOMAXPROCS has gone from %d to %d", before, got)
		}
		m.Release()
	}
}

//go:build all

//test:norace

package runtime

import (
	"context"
	goruntime "runtime"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// fixedBudget gives a guest some memory, and ends it at its sixth rest.
type fixedBudget struct {
	most   uint64
	cancel context.CancelFunc

	largest, resident uint64
	rests             int
	resting           bool
}

func (b *fixedBudget) Has(size uint64) bool {
	b.largest, b.resting = max(b.largest, size), false
	return size <= b.most
}

func (b *fixedBudget) Await(uint64) bool {
	b.cancel()
	return false
}

func (b *fixedBudget) Rest(resident func() (bytes, heap uint64)) {
	b.resting = true
	b.resident, _ = resident()
	if b.rests++; b.rests == 6 {
		b.cancel()
	}
}

func (b *fixedBudget) Settle() {}

func (b *fixedBudget) End(error) {}

func underBudget(t *testing.T, most uint64, url string) (_ *fixedBudget, _ Exit, body string) {
	t.Helper()
	e := newEngine(t)
	spec := Spec{MemoryLimit: 64 * mib}
	p := newPool(t, e, compile(t, e, guest.C(t, "testdata/hoard.c")), spec)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b := &fixedBudget{most: most, cancel: cancel}
	spec.Budget = b
	exit, answer, err := request(ctx, p, spec, url)
	if err != nil || b.resting {
		t.Fatalf("the error is %v, and the ended guest may still be measured: %t", err, b.resting)
	}
	return b, exit, answer.Body.String()
}

//test:native
func TestWaitingGuestCountsOnlyWhatItHasWritten(t *testing.T) {
	if goruntime.GOOS != "linux" {
		t.Skip("other systems don't tell which pages were written")
	}
	b, _, _ := underBudget(t, 64*mib, "/?stream=2")
	if b.largest < 10*mib || b.resident < 2*mib || b.resident > 5*mib {
		t.Errorf("the guest has asked for %d bytes, and takes %d", b.largest, b.resident)
	}
}

func TestGuestEndsWhereItsBudgetRefusesMemory(t *testing.T) {
	for name, most := range map[string]uint64{"at its start": 0, "when it grows": 4 * mib} {
		if _, exit, body := underBudget(t, most, "/?hold=2"); !exit.Interrupted || body != "" {
			t.Errorf("%s: the guest has ended with %+v and %q", name, exit, body)
		}
	}
}

func TestTablesCountAsMemory(t *testing.T) {
	e := newEngine(t)
	module := compileText(t, e, "table")
	i, err := e.Instantiate(t.Context(), module, Spec{MemoryLimit: mib})
	if err != nil {
		t.Fatal(err)
	}
	defer i.Run(t.Context())
	if got := i.objects() - fixedCost; got < 10000*entryCost || got > 30000*entryCost {
		t.Errorf("the table takes %d bytes", got)
	}
}

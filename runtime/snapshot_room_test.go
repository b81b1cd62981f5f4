//go:build all

//test:norace

package runtime

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// withFilledHeap returns a spec whose guest keeps about twice so many bytes on its heap.
func withFilledHeap(bytes int) Spec {
	return Spec{MemoryLimit: 64 * mib, Args: []string{"random"}, Env: map[string]string{"FILL": strings.Repeat("x", bytes)}}
}

// With a nearly full heap in the snapshot, each request grew the memory, and took 60% longer.
func TestSmallRequestsDoNotGrowTheMemoryOfAGoGuest(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared"))
	for fill := 0; fill <= heapRoom; fill += 16 << 10 {
		spec := withFilledHeap(fill)
		p := newPool(t, e, m, spec)
		spec.Request, spec.Response = httptest.NewRequest(http.MethodGet, "/", http.NoBody), httptest.NewRecorder()
		i, err := p.Instantiate(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		before := i.Usage().Memory
		if exit := i.Run(t.Context()); exit != (Exit{HasCode: true}) {
			t.Fatalf("%+v", exit)
		}
		if after := i.Usage().PeakMemory; after != before {
			t.Errorf("with a variable of %d bytes, a request grows the memory from %d to %d", fill, before, after)
		}
	}
}

func TestSnapshotsGetNoRoomNearTheLimitOfMemory(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared"))
	padded := 0
	for fill := 0; fill <= heapRoom; fill += 64 << 10 {
		spec := withFilledHeap(fill)
		size := newPool(t, e, m, spec).snapshot.images[0].size
		spec.MemoryLimit = size + mib
		if newPool(t, e, m, spec).snapshot.images[0].size < size {
			padded++
		}
	}
	if padded == 0 {
		t.Error("the snapshots are as large with a tight limit as with an ample one")
	}
}

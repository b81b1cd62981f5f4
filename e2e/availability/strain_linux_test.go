//go:build all

package availability

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var strainTime = flag.Duration("availability.strain", 0, "for how long all hosts are slow or busy")

// strainFor is the length of one phase.
const strainFor = 30 * time.Second

// strain is work for one host or for all, which lasts until ctx ends. It returns how much was done.
type strain func(ctx context.Context, r *row, via *rig.Node) int

var strains = []struct {
	name string
	run  strain
}{
	{"visitors", func(ctx context.Context, _ *row, _ *rig.Node) int { <-ctx.Done(); return 1 }},
	{"a busy app", crowd(32, http.MethodGet)},
	{"uploads", crowd(4, http.MethodPost)},
	{"deploys", repeatedly(deployAnew)},
	{"backups", repeatedly(func(r *row, via *rig.Node) error {
		return via.CLI("operator", "snapshot", "save", "--timeout", "5m", filepath.Join(r.t.TempDir(), "snapshot")).Err()
	})},
}

// Each phase gives all hosts the same disks and links, and then one kind of work.
func TestNothingMovesWhileHostsAreSlowOrBusy(t *testing.T) {
	if *strainTime == 0 {
		t.Skip("needs -availability.strain")
	}
	product, err := rig.BuildClient(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r, random := newRow(t, product, AppHost, 2*time.Second), rand.New(rand.NewPCG(*drawnSeed, 0))
	r.Victim.JSON(new(any), "deploy", "--yes", filepath.Join("testdata", "busy"))
	r.began = time.Now()
	done := map[string]int{}
	for n := 0; time.Since(r.began) < *strainTime && !t.Failed(); n++ {
		var syncs, roundTrip time.Duration
		if random.IntN(2) == 0 {
			syncs, roundTrip = seconds(onScale(0.005, 0.4, random.Float64())), seconds(onScale(0.002, 0.15, random.Float64()))
		}
		r.Network.SetRoundTrip(roundTrip)
		for _, host := range r.Nodes() {
			host.Disk.Sync() // frees the memory of deleted files, which a power failure could bring back
			host.Disk.Degrade(rig.DiskSyncs, syncs, 0)
		}
		work, via := strains[n%len(strains)], r.Nodes()[random.IntN(len(r.Nodes()))]
		ctx, cancel := context.WithTimeout(t.Context(), strainFor)
		count := work.run(ctx, r, via)
		cancel()
		done[work.name] += count
		t.Logf("until %s: %s through %s (%d done), with syncs of %d ms and %d ms between the hosts",
			time.Now().Format(time.TimeOnly), work.name, via.Name, count, syncs.Milliseconds(), roundTrip.Milliseconds())
		if aside := r.everSetAside(); len(aside) > 0 {
			t.Errorf("%v were set aside; to repeat it: make strain FAULTS_SEED=%d", aside, *drawnSeed)
		}
	}
	for name, count := range done {
		if count == 0 {
			t.Errorf("%s never succeeded", name)
		}
	}
	r.checkNothingHasMoved()
}

func (r *row) checkNothingHasMoved() {
	for _, v := range r.visitors {
		v.stop()
	}
	r.Network.SetRoundTrip(0)
	for _, host := range r.Nodes() {
		host.Disk.Repair()
	}
	for _, e := range r.Victim.Events() {
		if e.Time.After(r.began) && slices.Contains([]string{"instance.relocated", "node.lost"}, e.Type) {
			r.t.Errorf("%s at %s: %s %v", e.Type, e.Time.Format(time.TimeOnly), e.Name, e.Details)
		}
	}
	r.verify()
}

// crowd sends requests to the busy app, several at a time.
func crowd(clients int, method string) strain {
	return func(ctx context.Context, _ *row, via *rig.Node) int {
		var (
			served atomic.Int64
			all    sync.WaitGroup
		)
		for range clients {
			all.Go(func() {
				for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
					if !request(ctx, via, method, "http://"+via.Ingress()+"/busy/", patience).Failed() {
						served.Add(1)
					}
				}
			})
		}
		all.Wait()
		return int(served.Load())
	}
}

// repeatedly runs a command again and again. On slow hosts, it may take too long and fail.
func repeatedly(command func(r *row, via *rig.Node) error) strain {
	return func(ctx context.Context, r *row, via *rig.Node) (count int) {
		for pace := time.Tick(time.Second); ctx.Err() == nil; <-pace {
			if err := command(r, via); err != nil {
				r.t.Log(err)
			} else {
				count++
			}
		}
		return count
	}
}

// deployAnew deploys a Go program that no node has compiled yet.
func deployAnew(r *row, via *rig.Node) error {
	dir := r.t.TempDir()
	for name, text := range map[string]string{
		"go.mod":         "module fresh\n\ngo 1.26\n",
		"wasmatrix.yaml": "app: fresh\ncomponents:\n  web: {module: ., http: /fresh, process: true}\n",
		"main.go": strings.Join([]string{
			`package main`, `import "net/http"`,
			fmt.Sprintf(`func main() { println(%d); http.ListenAndServe(":8080", nil) }`, rand.Int64()),
		}, "\n"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return via.CLI("deploy", "--yes", "--timeout", "5m", dir).Err()
}

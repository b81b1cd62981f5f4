package data

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	seed   = flag.Uint64("sim.seed", 0, "seed of the first schedule (0: random)")
	runs   = flag.Int("sim.runs", 0, "number of schedules with consecutive seeds (default: 1 with -sim.seed, otherwise 0)")
	atOnce = flag.Int("sim.realtime", 0, "run so many schedules at once in real time, where a lack of CPU reorders goroutines")
	logs   = flag.Bool("sim.log", false, "print the logs of all nodes if a schedule fails")
)

// check runs the schedules of seeds, and reports violations with the command that repeats them.
func check(t *testing.T, plan func(uint64) Schedule, seeds ...uint64) {
	t.Helper()
	var all errgroup.Group
	all.SetLimit(max(*atOnce, 1))
	for _, seed := range seeds {
		all.Go(func() error {
			run := func(t *testing.T) {
				t.Helper()
				if err := Run(t.Context(), plan(seed), tempDir(t), logOf(t)); err != nil {
					t.Errorf("repeat this with `make sim-data SIM_SEED=%d SIM_RUNS=1 SIM_DATA_FLAGS=-sim.log`: %v", seed, err)
				}
			}
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
				if *atOnce > 0 {
					run(t)
				} else {
					synctest.Test(t, run)
				}
			})
			return nil
		})
	}
	_ = all.Wait() // the subtests have the errors
}

// tempDir returns a directory in memory if there is one, where syncs cost nothing.
func tempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "wasmatrix-sim-") //nolint:usetesting // t.TempDir can't choose the place
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func logOf(t *testing.T) *slog.Logger {
	t.Helper()
	if !*logs {
		return slog.New(slog.DiscardHandler)
	}
	var lines bytes.Buffer
	log := slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{Level: slog.LevelDebug}))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(lines.String())
		}
	})
	return log
}

// These schedules are part of `make test`.
func TestSchedules(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	check(t, Plan, 1, 2, 3, 4, 5, 6)
	check(t, Plan, 2006643, 2007011) // these left goroutines behind
	t.Run("loans", func(t *testing.T) { check(t, PlanLoans, 1, 2, 3) })
	t.Run("moves", func(t *testing.T) { check(t, PlanMoves, 1) })
}

//test:schedules
func TestManySchedules(t *testing.T) { checkMany(t, Plan) }

//test:schedules
func TestManySchedulesWithLoans(t *testing.T) { checkMany(t, PlanLoans) }

//test:schedules
func TestManySchedulesWithMoves(t *testing.T) { checkMany(t, PlanMoves) }

func checkMany(t *testing.T, plan func(uint64) Schedule) {
	t.Helper()
	if *runs == 0 && *seed == 0 {
		t.Skip("needs -sim.runs or -sim.seed")
	}
	first := *seed
	if first == 0 {
		first = rand.Uint64N(1 << 32) // short enough to be typed
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small
	seeds := make([]uint64, max(*runs, 1))
	for n := range seeds {
		seeds[n] = first + uint64(n)
	}
	began := time.Now()
	check(t, plan, seeds...)
	t.Logf("%d schedules from -sim.seed %d in %s", len(seeds), first, time.Since(began).Round(time.Millisecond))
}

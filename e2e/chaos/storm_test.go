//go:build all

package chaos

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

var (
	seed   = flag.Uint64("chaos.seed", 0, "seed of the storm (0: random)")
	rounds = flag.Int("chaos.rounds", 0, "number of rounds of the long storm (0: skip it)")
	nodes  = flag.Int("chaos.nodes", 5, "number of nodes in the long storm")
	only   = flag.String("chaos.faults", "", "comma-separated kinds of faults (default: all)")
	rented = flag.Bool("chaos.rented", false, "use hosts that are 1 ms apart, with slow syncs and 1 GiB of memory")
	uneven = flag.Bool("chaos.uneven", false, "use five hosts of different sizes, one of them too small for the data")
	goOn   = flag.Bool("chaos.on", false, "continue after violations")
	keep   = flag.Bool("chaos.keep", false, "keep history, logs and data even if there are no violations")
)

func TestShortStorm(t *testing.T) {
	if *rounds > 0 {
		t.Skip("-chaos.rounds selects the long storm")
	}
	t.Parallel()
	storm(t, Storm{
		Shape:   Shape{Nodes: 3, Rounds: 3, Strike: 8 * time.Second, LongestPause: 6 * time.Second, Faults: Faults},
		Clients: 3, Customers: 1, CommandTimeout: 5 * time.Second, Aftermath: time.Second,
		FormsWithin: 30 * time.Second, SettlesWithin: time.Minute, Watch: 2 * time.Second,
	})
}

// TestLongStorm is run by `make chaos`.
//
//test:storm
func TestLongStorm(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	faults := chosen(t, Faults)
	storm(t, Storm{
		Shape:   Shape{Nodes: *nodes, Rounds: *rounds, Strike: 30 * time.Second, LongestPause: time.Minute, Faults: faults},
		Clients: 4, Customers: 1, CommandTimeout: 10 * time.Second, Aftermath: 5 * time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: time.Minute, Watch: 4 * time.Second,
	})
}

// Nodes are killed and cut off one at a time, so nearly no HTTP request may fail.
//
//test:storm
func TestStormOfSingleFaults(t *testing.T) {
	t.Parallel()
	storm(t, Storm{
		Shape: Shape{Nodes: 4, Rounds: max(2, *rounds/2), Strike: 24 * time.Second, Faults: []Kind{Kill, CutOne, CutLeader},
			OneAtATime: true},
		Clients: 1, CommandTimeout: 10 * time.Second, Aftermath: time.Second,
		FormsWithin: time.Minute, SettlesWithin: time.Minute, Watch: 2 * time.Second,
	})
}

// The command and the leader are killed at random moments of an update of 20 instances.
//
//test:storm
func TestStormOfInterruptedUpdates(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	storm(t, Storm{
		Shape:   Shape{Nodes: 3, Rounds: *rounds, Strike: 12 * time.Second, Faults: []Kind{KillInUpdate}, OneAtATime: true},
		Servers: 20, CommandTimeout: 10 * time.Second, Aftermath: time.Second,
		FormsWithin: time.Minute, SettlesWithin: time.Minute, Watch: time.Second,
	})
}

// Voters are killed, frozen, cut off and power-cycled under a heavy load on a database.
// One node is no voter.
//
//test:storm
func TestStormOfTransfers(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	faults := chosen(t, []Kind{Hunt, Hunt, Hunt, Kill, Pause, CutLeader, CutOne, CutHalves, CutOneWay, PowerLoss})
	storm(t, Storm{
		Shape:     Shape{Nodes: 4, Rounds: *rounds, Strike: 15 * time.Second, LongestPause: 15 * time.Second, Faults: faults},
		Customers: 3, OrdersEvery: 30 * time.Millisecond, AtDatabases: true,
		CommandTimeout: 10 * time.Second, Aftermath: time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: time.Minute, Watch: time.Second,
	})
}

// Processes borrow the writer's turn of the bank from each other and from the leader.
//
//test:storm
func TestStormOfLoans(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	faults := chosen(t, []Kind{Hunt, Kill, Pause, Pause, Slow, CutLeader, CutOne, CutOneWay, ClockStep})
	storm(t, Storm{
		Shape:  Shape{Nodes: *nodes, Rounds: *rounds, Strike: 15 * time.Second, LongestPause: 8 * time.Second, Faults: faults},
		Branch: branch(t), Voters: 5, Customers: 2, OrdersEvery: 100 * time.Millisecond, AtDatabases: true,
		CommandTimeout: 10 * time.Second, Aftermath: time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: time.Minute, Watch: time.Second,
	})
}

// Three rented hosts get narrow and broken links, while nodes are killed and disks hang.
//
//test:storm
func TestStormOnRentedHosts(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("rented hosts need Linux and root")
	}
	faults := chosen(t, []Kind{Narrow, Narrow, DropLarge, Slow, Kill, CutLeader, HangDisk})
	storm(t, Storm{
		Shape:  Shape{Nodes: 3, Rounds: *rounds, Strike: 15 * time.Second, LongestPause: 15 * time.Second, Faults: faults},
		Rented: true, Clients: 2, Customers: 1, CommandTimeout: 10 * time.Second, Aftermath: time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: time.Minute, Watch: 2 * time.Second,
	})
}

// On three hosts, two faults overlap in each round, and most rounds destroy data of a voter.
// -chaos.faults selects among both kinds.
//
//test:storm
func TestStormOfOverlappingFaults(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	shape := Shape{Nodes: 3, Rounds: *rounds, Strike: 10 * time.Second, Faults: Outages, Harms: DiskHarms}
	if kinds := chosen(t, nil); kinds != nil {
		shape.Faults = slices.DeleteFunc(slices.Clone(Outages), func(k Kind) bool { return !slices.Contains(kinds, k) })
		shape.Harms = slices.DeleteFunc(slices.Clone(DiskHarms), func(h Harm) bool { return !slices.Contains(kinds, h.Kind) })
		if len(shape.Faults) == 0 || len(shape.Harms) == 0 {
			t.Skipf("-chaos.faults needs one of %v, and one that destroys data", Outages)
		}
	}
	process, err := filepath.Abs(filepath.Join("..", "testdata", "process"))
	if err != nil {
		t.Fatal(err)
	}
	storm(t, Storm{
		Process: process, Branch: branch(t),
		Shape: shape, Snapshots: true, Clients: 1, Customers: 1, CommandTimeout: 5 * time.Second, Aftermath: time.Second,
		FormsWithin: time.Minute, Watch: 2 * pulseEvery,
		SettlesWithin: 5 * time.Minute, // a wiped node compiles both programs again
	})
}

// The short storm has one round. Without time for snapshots, it damages only other files.
//
//test:nightly
func TestShortStormOfOverlappingFaults(t *testing.T) {
	if *rounds > 0 {
		t.Skip("-chaos.rounds selects the long storm")
	}
	t.Parallel()
	storm(t, Storm{
		Shape:   Shape{Nodes: 3, Rounds: 1, Strike: 8 * time.Second, Faults: Outages, Harms: harmsWithoutSnapshots()},
		Clients: 1, Customers: 1, CommandTimeout: 5 * time.Second, Aftermath: time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: time.Minute, Watch: 2 * pulseEvery,
	})
}

// Some faults end before the cluster replaces the voter, and others afterwards.
//
//test:storm
//test:large
func TestStormOnUnevenHosts(t *testing.T) {
	if *rounds == 0 {
		t.Skip("needs -chaos.rounds")
	}
	storm(t, Storm{
		Shape:  Shape{Rounds: *rounds, Strike: 45 * time.Second, Faults: Outages, Harms: harmsWithoutSnapshots()},
		Uneven: true, Clients: 1, Customers: 1, CommandTimeout: 20 * time.Second, Aftermath: time.Second,
		FormsWithin: 2 * time.Minute, SettlesWithin: time.Minute, Watch: 2 * pulseEvery,
	})
}

func harmsWithoutSnapshots() []Harm {
	return slices.DeleteFunc(slices.Clone(DiskHarms), func(h Harm) bool { return strings.HasSuffix(string(h.Target), "snapshots") })
}

func branch(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("testdata", "branch"))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// chosen returns the faults of -chaos.faults, or else the usual ones.
func chosen(t *testing.T, usual []Kind) (faults []Kind) {
	t.Helper()
	if *only == "" {
		return usual
	}
	for kind := range strings.SplitSeq(*only, ",") {
		if injectors[Kind(kind)] == nil {
			t.Fatalf("-chaos.faults: unknown kind %q", kind)
		}
		faults = append(faults, Kind(kind))
	}
	return faults
}

func storm(t *testing.T, s Storm) {
	t.Helper()
	s.Seed, s.GoOn, s.Rented = *seed, *goOn, s.Rented || *rented
	if s.Uneven = s.Uneven || *uneven; s.Uneven && (runtime.GOOS != "linux" || os.Geteuid() != 0) {
		t.Skip("hosts of different sizes need Linux and root")
	}
	for s.Seed == 0 {
		s.Seed = rand.Uint64N(1 << 32) // short enough to be typed
	}
	dir, err := os.MkdirTemp("", fmt.Sprintf("wasmatrix-chaos-%d-", s.Seed)) //nolint:usetesting // kept if the test fails
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() || *keep {
			t.Logf("files are in %s", dir)
			return
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	t.Logf("-chaos.seed %d", s.Seed)
	s.Dir = dir
	if s.Product, err = rig.Build(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	s.Module = guest.C(t, filepath.Join("testdata", "pulse.c"))
	s.Handler = guest.C(t, filepath.Join("testdata", "record.c"))
	s.Job, s.Servers = guest.C(t, filepath.Join("testdata", "job.c")), cmp.Or(s.Servers, 2)
	s.Teller = guest.C(t, filepath.Join("testdata", "teller.c"))
	s.Courier = guest.C(t, filepath.Join("testdata", "courier.c"))
	if s.Shape.Overlaps() || s.AtDatabases && s.Branch == "" {
		s.Product = s.Product.WithJavaScript(t)
		if s.Counters, err = filepath.Abs(filepath.Join("testdata", "counters.js")); err != nil {
			t.Fatal(err)
		}
	}
	if s.Shape.Overlaps() {
		s.Keys = guest.C(t, filepath.Join("testdata", "keys.c"))
		if s.Script, err = filepath.Abs(filepath.Join("testdata", "shelves.js")); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	s.Run(t.Context(), t)
	t.Logf("%d rounds in %s", s.Shape.Rounds, time.Since(began).Round(time.Millisecond))
}

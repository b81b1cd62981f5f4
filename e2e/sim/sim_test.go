package sim

import (
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var (
	seed = flag.Uint64("sim.seed", 0, "seed of the first schedule (0: random)")
	runs = flag.Int("sim.runs", 0, "number of schedules with consecutive seeds (default: 1 with -sim.seed, otherwise 0)")
	ups  = flag.Bool("sim.updates", false, "clients also replace instances (default: depends on the seed)")
	once = flag.Bool("sim.once", false, "instances must never run twice (default: depends on the seed)")
	many = flag.Bool("sim.fleet", false, "the leader also updates a group of instances (default: depends on the seed)")
	jobs = flag.Bool("sim.jobs", false, "instances with a cron schedule run (default: depends on the seed)")
	apps = flag.Bool("sim.releases", false, "an app with a step is deployed again and again (default: depends on the seed)")
	more = flag.Bool("sim.copies", false, "a process with copies is deployed and scaled (default: depends on the seed)")
	pair = flag.Bool("sim.disks", false, "three hosts, whose faults overlap and destroy data (default: depends on the seed)")
	logs = flag.Bool("sim.log", false, "print the logs and requests of all nodes")
)

// faults are the simulated kinds of faults. Changing their order changes the schedule of each seed.
var faults = []chaos.Kind{
	chaos.CutHalves, chaos.CutOne, chaos.CutLeader, chaos.CutOneWay, chaos.CutPairs, chaos.Kill, chaos.Pause, chaos.PowerLoss,
}

// harms are the simulated faults that destroy data.
var harms = slices.Concat(
	slices.Repeat([]chaos.Harm{{Kind: chaos.Wipe}}, 6),
	chaos.Harms([]chaos.Kind{chaos.Flip, chaos.Truncate, chaos.Delete}, false, chaos.Journal, chaos.Copies, chaos.Claims),
)

// shapeOf returns the size of a seed's schedule.
func shapeOf(seed uint64, does mode) chaos.Shape {
	if does.disks {
		return chaos.Shape{Nodes: 3, Rounds: 2, Strike: 16 * time.Second, Harms: harms,
			Faults: []chaos.Kind{chaos.Kill, chaos.Pause, chaos.CutOne, chaos.CutOneWay, chaos.CutPairs}}
	}
	random := rand.New(rand.NewPCG(seed, 0x5a9e))
	return chaos.Shape{
		Nodes: 3 + random.IntN(3), Rounds: 2, Strike: 12 * time.Second, LongestPause: 20 * time.Second, Faults: faults,
	}
}

// plant is a bug that is injected into requests.
type plant func(node string, req any, serve func() (any, error)) (any, error)

// mode is what clients do besides starting and stopping instances, and whether disks fail.
type mode struct{ updates, once, fleet, jobs, disks, releases, copies bool }

// modeOf returns the mode of a seed, as far as no flag sets it. Consecutive seeds have all modes.
func modeOf(seed uint64) mode {
	set := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { set[f.Name] = true })
	on := func(name string, value bool, bit uint64) bool { return value || !set[name] && seed&bit != 0 }
	return mode{updates: on("sim.updates", *ups, 1), once: on("sim.once", *once, 2), fleet: on("sim.fleet", *many, 4),
		jobs: on("sim.jobs", *jobs, 8), disks: on("sim.disks", *pair, 16), releases: on("sim.releases", *apps, 32),
		copies: on("sim.copies", *more, 64)}
}

// run runs the schedule of a seed, and returns its violations and history.
func run(t *testing.T, seed uint64, does mode, planted plant) (found []chaos.Violation, history []chaos.Event) {
	t.Helper()
	// With one processor, the order of goroutines is nearly deterministic.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := &Sim{Seed: seed, Shape: shapeOf(seed, does), Clients: 3, Updates: does.updates, Once: does.once, Fleet: does.fleet,
			Jobs: does.jobs, Releases: does.releases, Copies: does.copies, Dir: dir, Plant: planted}
		if *logs {
			s.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}
		var err error
		if found, err = s.Run(t.Context()); err != nil {
			t.Errorf("-sim.seed %d: %v", seed, err)
		}
		history = s.history.Events()
	})
	return found, history
}

// check runs the schedule of a seed, and reports violations with the command that reproduces them.
func check(t *testing.T, seed uint64, does mode) {
	t.Helper()
	found, history := run(t, seed, does, nil)
	repeat := fmt.Sprintf("make sim SIM_SEED=%d SIM_RUNS=1 SIM_FLAGS='-sim.log -sim.updates=%t -sim.once=%t -sim.fleet=%t "+
		"-sim.jobs=%t -sim.disks=%t -sim.releases=%t -sim.copies=%t'",
		seed, does.updates, does.once, does.fleet, does.jobs, does.disks, does.releases, does.copies)
	if len(found) == 0 {
		if t.Failed() {
			t.Logf("reproduce this with `%s`", repeat)
		}
		return
	}
	var b strings.Builder
	for _, v := range found {
		fmt.Fprintf(&b, "%s\n", v)
	}
	about := func(e chaos.Event) bool {
		return e.Fault != nil || slices.ContainsFunc(found,
			func(v chaos.Violation) bool { return v.Instance == e.Instance && v.Instance != "" })
	}
	for _, e := range history {
		if !about(e) {
			continue
		}
		fmt.Fprintf(&b, "  %s %s %s %s", e.Time.Format("04:05.000"), e.What, e.Phase, e.Instance)
		if e.Fault != nil {
			fmt.Fprintf(&b, " %s, nodes %s", e.Fault, e.Nodes)
		}
		fmt.Fprintf(&b, " %s\n", e.Error)
	}
	t.Errorf("reproduce this with `%s`:\n%s", repeat, b.String())
}

// These schedules are part of `make test`.
func TestSchedules(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for seed := uint64(101); seed <= 104; seed++ {
		check(t, seed, mode{})
	}
}

// Old leaders, lost nodes and clients that give up must not leave an update unfinished.
func TestUpdatesEndDespiteFaults(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	// In 5008 and 5010, instances that had been replaced once ran again. In 77200123, a retry of an
	// update was rejected because of its first attempt. In 240080343, the client took such a
	// rejection to mean that nothing had been replaced.
	for _, seed := range []uint64{201, 202, 5008, 5010, 77200123, 240080343} {
		check(t, seed, mode{updates: true})
	}
}

// Whoever leads finishes an update, or returns all instances to what ran before. In 55020, an
// update replaced an instance that the last one had replaced already, but whose node was lost
// before it could say so. In 66049, a leader that had been cut off carried out an update beside its
// successor. In 66052, a new leader had heard of no other node yet, and in 77084 of all but one.
func TestUpdatesOfManyInstancesEndWithOneVersion(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for _, seed := range []uint64{401, 55020, 66049, 66052, 77084} {
		check(t, seed, mode{fleet: true})
	}
}

// In 77293, the leader never heard that a replacement had started. Its stop rightly left the old
// instance running, but the client expected both to end.
func TestStopOfAReplacementThatIsStillStartingKeepsTheOldInstance(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	check(t, 77293, mode{updates: true, fleet: true, jobs: true, releases: true})
}

// On three hosts, instances, secrets and releases survive a lost disk during another fault.
func TestOverlappingFaultsLoseNothing(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for seed := uint64(1); seed <= 4; seed++ {
		check(t, seed, mode{disks: true})
	}
	// In 1001861, a node with a damaged journal dropped an instance that it had just started. In
	// 1000166 and 1002042, the record of a stop was lost with the journal. In 1009317, an instance
	// was stopped during its relocation, and the one that it had replaced ran on. In 200348, two
	// leaders started an instance, one copy crashed and was stopped, and the other one ran on.
	for _, seed := range []uint64{1001861, 1000166, 1002042, 1009317, 200348} {
		does := modeOf(seed)
		does.disks, does.releases = true, false
		check(t, seed, does)
	}
}

// The leader starts an instance with on_partition stop elsewhere only after it has ended. In 7187,
// a new leader moved what the last one had just moved. In 240080164, an instance moved away and
// back, and a late answer about the first move stopped it. In 3912190067, copies waited for each
// other.
func TestInstancesThatMustNotRunTwiceNeverDo(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for _, seed := range []uint64{301, 302, 7187, 240080164} {
		check(t, seed, mode{once: true})
	}
	check(t, 240080185, mode{updates: true, once: true}) // see script_test.go
	check(t, 3912190067, mode{updates: true, once: true})
}

// A duplicate was stopped while it started. The answer to its start looked like a user's stop, so
// the leader stopped the other copy, too.
func TestStoppedDuplicateDoesNotEndTheOtherCopy(t *testing.T) {
	const seed = 2459380097
	for range 3 {
		check(t, seed, modeOf(seed))
	}
}

// No step starts twice, and no version runs before its step has ended.
func TestStepsComeFirstAndOnce(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for seed := uint64(501); seed <= 504; seed++ {
		check(t, seed, mode{releases: true, disks: seed == 504})
	}
}

// The copies of a process never write on two nodes, and end up as their release says.
func TestCopiesStayOnOneNode(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for seed := uint64(601); seed <= 604; seed++ {
		check(t, seed, mode{copies: true, disks: seed == 604})
	}
}

// `make sim` runs this test.
//
//test:schedules
func TestManySchedules(t *testing.T) {
	if *runs == 0 && *seed == 0 {
		t.Skip("needs -sim.runs or -sim.seed")
	}
	first := *seed
	if first == 0 {
		first = rand.Uint64N(1 << 32) // short enough to be typed
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the heap is small
	began := time.Now()
	for n := range uint64(max(*runs, 1)) {
		t.Run(fmt.Sprint("seed ", first+n), func(t *testing.T) { check(t, first+n, modeOf(first+n)) })
	}
	t.Logf("%d schedules from -sim.seed %d in %s", max(*runs, 1), first, time.Since(began).Round(time.Millisecond))
}

// These seeds once revealed bugs. Changes to the simulation also change their schedules, so each
// bug has its own test, too.
func TestSeedsOfFixedBugs(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for _, s := range []struct {
		seed uint64
		what string
	}{
		{2219, "a voter's copy of a node's instances omitted outdated duplicates, so a new leader never stopped them"},
		{1118, "a deposed leader that had been frozen acknowledged the stop of an instance that its successor had moved"},
		{2133, "a drain moved a stopped instance, because the leader had outdated information from its node"},
		{2149, "an unanswered order to move an instance arrived after its stop"},
		{1145, "after a power cut during a move, the old copy was stopped, then the new one came back with a higher generation"},
		{5107, "an unanswered start had succeeded behind a network cut, and the instance came back after its stop"},
		{9097, "an unanswered start had succeeded on a node that was then declared lost, and was repeated"},
		{8548169, "an instance that moved away and back was stopped as a duplicate from the first move"},
		{1030105837108, "an unanswered stop had succeeded, but a leader that didn't know about it moved the instance"},
		{1040986810225, "when the target of a move was lost, the instance was started again while it still ran"},
		{733551940189, "a lost node accepted a move, so the old copy was stopped and the new one discarded"},
		{1668120404039, "a returned node had to discard an instance whose start elsewhere then failed"},
	} {
		t.Run(fmt.Sprint("seed ", s.seed), func(t *testing.T) {
			check(t, s.seed, mode{})
			if t.Failed() {
				t.Log("this seed once revealed a bug: ", s.what)
			}
		})
	}
}

// The same for seeds whose mode follows from the seed.
func TestSeedsOfFixedBugsInAllModes(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for seed, what := range map[uint64]string{
		1000611: "a relocation waited for a copy that was only to be stopped after it",
		1001108: "two updates replaced the same instance, and both new ones stayed",
		1003920: "a deposed leader started a stopped instance again, and a lost record hid a copy from its stop",
		1004041: "after a power cut, a schedule was stopped in favor of a version that had ended long before",
		1005342: "a failed drain dropped the reservation of an unanswered start, and its retry ran it twice",
		1007255: "a drain moved an instance that must not run twice while a duplicate ran",
		1009841: "a stop missed a replaced instance that the copy of a silent node lacked",
		1002190: "a drain moved a new version of a schedule before its start, and it lost its next time",
		1016764: "a drain stopped both copies of a schedule",
	} {
		t.Run(what, func(t *testing.T) {
			does := modeOf(seed)
			does.disks, does.releases = false, false
			check(t, seed, does)
		})
	}
}

// The simulation must be able to find bugs.
func TestInjectedBugsAreFound(t *testing.T) {
	if *runs > 0 || *seed > 0 {
		t.Skip("-sim.runs or -sim.seed selects other schedules")
	}
	for name, bug := range map[string]struct {
		planted plant
		problem string
	}{
		"an agent confirms a stop without stopping the instance":  {ignoresStops, chaos.Resurrected},
		"an agent does not stop a moved instance":                 {keepsMovedInstances, chaos.Double},
		"an agent confirms a start without starting the instance": {ignoresStarts, chaos.Lost},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed < 20; seed++ {
				found, _ := run(t, seed, mode{}, bug.planted)
				if slices.ContainsFunc(found, func(v chaos.Violation) bool { return v.Problem == bug.problem }) {
					t.Logf("seed %d found %v", seed, found[0])
					return
				}
			}
			t.Fatal("20 schedules did not find the bug")
		})
	}
}

func ignoresStops(node string, req any, serve func() (any, error)) (any, error) {
	stop, yes := req.(*pb.NodeAgentServiceStopInstanceRequest)
	if !yes || stop.GetMoved() || node != "n2" {
		return serve()
	}
	resp := &pb.NodeAgentServiceStopInstanceResponse{}
	for n, id := range stop.GetInstanceIds() {
		resp.Instances = append(resp.Instances, &pb.Instance{
			InstanceId: id, Generation: stop.GetGenerations()[n], Revision: 1, Status: pb.InstanceStatus_INSTANCE_STATUS_STOPPED,
			NodeId: "00000002-0000-4000-8000-000000000000",
		})
	}
	return resp, nil
}

func keepsMovedInstances(_ string, req any, serve func() (any, error)) (any, error) {
	if stop, yes := req.(*pb.NodeAgentServiceStopInstanceRequest); yes && stop.GetMoved() {
		return &pb.NodeAgentServiceStopInstanceResponse{}, nil
	}
	return serve()
}

func ignoresStarts(node string, req any, serve func() (any, error)) (any, error) {
	start, yes := req.(*pb.NodeAgentServiceStartInstanceRequest)
	if !yes || node != "n2" || start.GetOrders()[0].GetMovedFrom() != nil {
		return serve()
	}
	resp := &pb.NodeAgentServiceStartInstanceResponse{}
	for _, o := range start.GetOrders() {
		resp.Instances = append(resp.Instances, &pb.Instance{
			InstanceId: o.GetInstanceId(), Spec: start.GetSpec(), NodeId: "00000002-0000-4000-8000-000000000000", NodeName: node,
			Generation: o.GetGeneration(), Revision: 1, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
		})
	}
	return resp, nil
}

// Random cuts and restarts must not break the guarantees of the simulated Raft.
func TestRaftElectsOneLeaderPerTermAndKeepsCommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 1))
		net := newNetwork(1)
		q := newQuorum(1, net)
		for n := range voters {
			v := &voter{id: fmt.Sprint(n), addr: fmt.Sprint(n)}
			q.voters = append(q.voters, v)
			q.start(v, &life{refused: map[int]error{}})
		}
		led := map[uint64]string{}
		var committed []entry
		for range 20_000 {
			time.Sleep(pace)
			q.step()
			if random.IntN(50) == 0 {
				w := way{fmt.Sprint(random.IntN(voters)), fmt.Sprint(random.IntN(voters))}
				net.change(func() { net.cut[w] = random.IntN(2) == 0 })
			}
			for _, v := range q.voters {
				if v.leads && led[v.term] != "" && led[v.term] != v.id {
					t.Fatalf("%s and %s both lead term %d", led[v.term], v.id, v.term)
				}
				if v.leads {
					led[v.term] = v.id
				}
				if random.IntN(500) == 0 {
					q.start(v, &life{refused: map[int]error{}})
				}
				for n := range min(v.commit, len(committed)) {
					if v.log[n].term != committed[n].term {
						t.Fatalf("entry %d was committed in term %d, but %s has one from term %d", n, committed[n].term,
							v.id, v.log[n].term)
					}
				}
				if v.commit > len(committed) {
					committed = slices.Clone(v.log[:v.commit])
				}
			}
		}
		if len(led) < 20 || len(committed) < 20 {
			t.Errorf("%d terms and %d entries are too few for a result", len(led), len(committed))
		}
	})
}

// Short cuts delay messages, and long ones break connections.
func TestCutsDelayMessagesOrBreakConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, cut := range []time.Duration{time.Second, time.Minute} {
			net := newNetwork(1)
			there := &life{addr: "b"}
			net.change(func() { net.nodes["b"] = there })
			w, err := net.connect(t.Context(), nil, way{client, "b"})
			if err != nil {
				t.Fatal(err)
			}
			net.change(func() { net.cut[way{client, "b"}] = true })
			var arrived atomic.Bool
			began := time.Now()
			heal := time.AfterFunc(cut, func() { net.change(func() { clear(net.cut) }) })
			err = w.carry(client, "b", time.Millisecond)
			arrived.Store(err == nil)
			switch took := time.Since(began); {
			case cut == time.Second && (err != nil || took != cut):
				t.Errorf("with a cut of %s, the message arrived after %s: %v", cut, took, err)
			case cut == time.Minute && (err == nil || took < breaksAfter || took > breaksWithin):
				t.Errorf("with a cut of %s, the connection broke after %s: %v", cut, took, err)
			}
			heal.Stop()
		}
	})
}

func TestGuestIsAValidModule(t *testing.T) {
	store, hash, err := storeGuest(filepath.Join(t.TempDir(), "modules"))
	if err != nil {
		t.Fatal(err)
	}
	if list, err := store.List(); err != nil || len(list) != 1 || string(list[0].Hash) != hash {
		t.Errorf("the store has %v, %v", list, err)
	}
}

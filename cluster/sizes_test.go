package cluster

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const mib, gib = 1 << 20, 1 << 30

// world simulates the choice of voters second by second. Voters copy 64 MiB in each.
type world struct {
	votersView

	data  int64
	disks []*pb.CopySize // nil for a node that reports nothing
	sizes sizes
	seen  votersView // the last input of the plan
}

// newWorld takes the nodes as drawn does, and their room in MiB, or 0 if they report none.
func newWorld(nodes string, data int64, rooms ...int64) *world {
	voters := strings.Count(nodes, "v")
	w := &world{votersView: drawn(voters, nodes), data: data, disks: make([]*pb.CopySize, len(nodes))}
	w.Least = min(voters, 3)
	for n, room := range rooms {
		if room > 0 {
			w.disks[n] = &pb.CopySize{Room: room * mib, Reserve: 64 * mib}
		}
	}
	w.copy(data)
	w.pass(reportWithin)
	return w
}

func (w *world) copy(bytes int64) {
	for n, d := range w.disks {
		if node := w.Nodes[n]; d != nil && !d.GetCounting() && node.Alive && (node.Voter || node.Standby) {
			d.Data = min(d.GetData()+bytes, w.data, d.GetRoom())
			d.Held = d.GetData()
		}
	}
}

func (w *world) kill(n int)  { w.Nodes[n].Alive = false }
func (w *world) stop(n int)  { w.Nodes[n].Alive, w.Nodes[n].Left = false, true }
func (w *world) start(n int) { w.Nodes[n].Alive, w.Nodes[n].Left = true, false }

// pass lets time pass, and returns the steps.
func (w *world) pass(d time.Duration) (taken []string) {
	for range int(d.Seconds()) {
		w.copy(64 * mib)
		seen := map[string]sighting{}
		for i, n := range w.Nodes {
			seen[n.ID] = sighting{Voter: n.Voter, Alive: n.Alive, Left: n.Left, Size: w.disks[i]}
		}
		w.sizes, w.seen = w.sizes.after(time.Second, seen), w.after(voterChange{})
		for i, n := range w.Nodes {
			w.seen.Nodes[i] = w.sizes.describe(n)
		}
		taken = append(taken, steps(w.seen)...)
		for step := planVoters(w.seen); step != (voterChange{}); step = planVoters(w.seen) {
			w.seen, w.votersView = w.seen.following(step), w.following(step)
		}
	}
	return taken
}

func (w *world) expect(t *testing.T, d time.Duration, want ...string) {
	t.Helper()
	if got := w.pass(d); !slices.Equal(got, want) {
		t.Fatalf("the steps within %s are %v, want %v", d, got, want)
	}
}

func TestMissingVoterIsAwaitedInProportionToTheData(t *testing.T) {
	const room = 1 << 22
	for _, test := range []struct {
		data  int64
		fault func(*world, int)
		wait  time.Duration
	}{
		{31 * mib, (*world).kill, time.Second},
		{31 * mib, (*world).stop, time.Second},
		{gib, (*world).kill, 128 * time.Second},
		{gib, (*world).stop, 512 * time.Second},
		{1000 * gib, (*world).kill, 15 * time.Minute},
		{gib, func(w *world, n int) { w.stop(n); w.Nodes[n].Removed = true }, time.Second},
	} {
		w := newWorld("vvvn", test.data, room, room, room, room)
		test.fault(w, 2)
		w.expect(t, test.wait-time.Second)
		if o := outlookOf(w.seen, w.sizes); test.wait > time.Second && (o.Awaited != "n2" || o.Wait != time.Second) {
			t.Errorf("the outlook is %+v", o)
		}
		w.expect(t, time.Second, "+n3", "-n2")
	}
}

func TestAbsencesOfAVoterAddUpUntilTheyAreForgiven(t *testing.T) {
	w := newWorld("vvvn", gib, 4000, 4000, 4000, 4000)
	for _, present := range []time.Duration{4 * time.Minute, 4 * time.Minute, 10 * time.Second, 10 * time.Second} {
		w.kill(2)
		w.expect(t, time.Minute)
		w.start(2)
		w.expect(t, present)
	}
	w.kill(2)
	w.expect(t, 15*time.Second, "+n3", "-n2")
}

func TestOnlyOneOfFiveVotersIsAwaited(t *testing.T) {
	w := newWorld("vvvvvnn", gib, 4000, 4000, 4000, 4000, 4000, 4000, 4000)
	w.kill(3)
	w.expect(t, time.Minute)
	w.kill(4)
	w.expect(t, time.Minute, "+n5", "-n3")
}

func TestStandbyIsAwaited(t *testing.T) {
	w := newWorld("vsn", gib, 4000, 4000, 4000)
	w.kill(1)
	w.expect(t, 2*time.Minute)
	w.expect(t, time.Minute, "=n2", "-n1")
}

func TestVotersAreChosenByCopyAndThenByRoom(t *testing.T) {
	w := newWorld("vvvnnnnn", gib, 4000, 4000, 4000, 1000, 0, 3000, 9000, 2000)
	w.disks[7].Held = gib
	last := 2
	for _, next := range []int{7, 6, 5, 4} {
		w.kill(last)
		w.expect(t, 3*time.Minute, fmt.Sprint("+n", next), fmt.Sprint("-n", last))
		if last = next; len(w.seen.tooSmall()) > 0 {
			t.Errorf("%v are reported although nobody needs them", w.seen.tooSmall())
		}
	}
	w.kill(last)
	w.expect(t, 3*time.Minute)
	if o := outlookOf(w.seen, w.sizes); o.Lacking["n3"] != 24*mib || o.Awaited != "" {
		t.Errorf("the outlook is %+v", o)
	}
	w.data -= 24 * mib
	w.expect(t, time.Second, "+n3", "-n4")
}

func TestLeaderThatIsStillCountingItsDataPromotesNoSmallNode(t *testing.T) {
	w := newWorld("vsn", 0, 4000, 4000, 500)
	w.Target, w.disks[0].Counting, w.disks[0].Held = 3, true, gib
	w.expect(t, time.Second)
	w.disks[0].Counting = false
	w.expect(t, time.Second, "+n1", "+n2")
}

func TestSizesOutlastTheRestartOfTheVoterThatHasCountedThem(t *testing.T) {
	seen := map[string]sighting{
		"voter": {Voter: true, Alive: true, Size: &pb.CopySize{Counting: true, Held: 2 * gib}},
		"small": {Alive: true, Size: &pb.CopySize{Room: 500 * mib}},
	}
	s := sizes{data: gib, blobs: 900 * mib}.after(time.Second, seen)
	if s.lacks("small") != 524*mib || s.lacksForGroups("small") {
		t.Errorf("the small node should lack room only for the blobs: %+v", s)
	}
}

//test:large
func TestLargeVotersThatStopTogetherLeaveAQuorum(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("needs a quiet machine; run `make large`")
	}
	var nodes []*testNode
	var join []string
	for n := range 4 {
		cfg := config(t, fmt.Sprint("n", n), join...)
		cfg.Size = func(string) *pb.CopySize { return &pb.CopySize{Data: gib, Room: 9 * gib} }
		nodes, join = append(nodes, start(t, cfg)), append(join, gossipAddr(cfg))
		waitSettled(t, nodes)
	}
	waitFor(t, "the voters to measure", func() string {
		if nodes[1].voters.sizes().patience == 0 {
			return "not yet"
		}
		return ""
	})
	var both sync.WaitGroup
	for _, n := range nodes[:2] {
		both.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err := n.EndWait(ctx)
			t.Log(err, leave(ctx, n))
			n.kill()
		})
	}
	both.Wait()
	waitFor(t, "a quorum", func() string {
		if err := leaderOf(t, nodes[2:]).Barrier(t.Context()); err != nil {
			return err.Error()
		}
		return ""
	})
}

func TestCrampedVotersAreExchangedOneAtATime(t *testing.T) {
	w := newWorld("vvvnnn", gib, 1050, 4000, 500, 1200, 4000, 3000)
	w.expect(t, 2*time.Minute, "+n4", "-n2")
	w.expect(t, time.Minute, ">", "+n5", "-n0")
	w.disks[5].Room = 1050 * mib
	w.expect(t, 5*time.Minute) // n3 is hardly better
}

// Hosts of any sizes fail and return while the data grows. When that ends, so do the changes.
func TestVotersComeToRestOnHostsOfAnySizes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld("vvvnn", 40*mib, rapid.SliceOfN(rapid.SampledFrom([]int64{0, 50, 150, 300, 900}), 5, 5).Draw(t, "rooms")...)
		for range 6 {
			n := rapid.IntRange(0, 4).Draw(t, "node")
			if w.Nodes[n].ID != w.Self {
				rapid.SampledFrom([]func(int){w.kill, w.stop, w.start}).Draw(t, "fault")(n)
			}
			w.data += rapid.Int64Range(0, 40*mib).Draw(t, "growth")
			w.pass(time.Duration(rapid.IntRange(1, 40).Draw(t, "seconds")) * time.Second)
			if voters, _ := quorum(w.votersView); voters != 3 {
				t.Fatalf("there are %d voters", voters)
			}
		}
		for n := range w.Nodes {
			w.start(n)
		}
		w.pass(3 * time.Minute)
		if late := w.pass(time.Minute); len(late) > 0 {
			t.Fatalf("the voters still change: %v", late)
		}
	})
}

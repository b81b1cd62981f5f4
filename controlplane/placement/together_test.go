package placement

import (
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// sharer returns the spec of a.web, or of a cron job with its volume. Each needs 200 MiB.
func sharer(name, version string) *pb.InstanceSpec {
	spec := &pb.InstanceSpec{Name: "a." + name, Process: true, MemoryLimitBytes: 200 * mib, Volume: "/", ModuleHash: version}
	if name != "web" {
		spec.Schedule, spec.ActsFor = "@hourly", "a.web"
	}
	return fact.WithDefaults(spec)
}

// withCopies returns hosts on which two copies run on b, and others take some memory on a, b and c.
func withCopies(taken ...uint64) (h smallHosts, copies []*pb.Instance) {
	h = smallHosts{fact.NewIndex()}
	for number := range uint32(2) {
		spec := sharer("web", "old")
		spec.Copy, spec.Copies, spec.SharesDisk = number, 2, number > 0
		copies = append(copies, h.run("b", spec, 0))
		copies[number].Generation, copies[number].Revision = 1, 1
	}
	for n, size := range taken {
		h.run("abc"[n:n+1], process("other", max(size, 1)), 0)
	}
	return h, copies
}

func (h smallHosts) fit(nodes []Candidate, version string, count int, jobs ...string) string {
	const id = "0198c0de-0000-7000-8000-000000000001"
	var goals []rollout.Goal
	for _, name := range jobs {
		goals = append(goals, rollout.Goal{ID: id, Name: "a." + name, Spec: sharer(name, version), Count: 1})
	}
	goals = append(goals, rollout.Goal{ID: id, Name: "a.web", Spec: sharer("web", version), Count: count})
	o, err := Fit(nodes, goals, h.Named, h.gauge())
	if err != nil {
		return err.Error()
	}
	var on string
	for _, i := range o.started {
		on += i.GetNodeId()
	}
	return on
}

func TestReleaseNeedsOneNodeWithRoomForAllCopiesAndJobs(t *testing.T) {
	h := smallHosts{fact.NewIndex()}
	h.run("a", process("other", 300), 0)
	h.run("b", process("other", 100), 0)
	for count, want := range map[int]string{2: "bbb", 3: "a.job does not fit", 4: "4 instances that share their data need 800"} {
		if got := h.fit(h.nodes("a", "b"), "new", count, "job"); !strings.Contains(got, want) {
			t.Errorf("%d copies: got %q, want %q", count, got, want)
		}
	}
	old := h.nodes("a", "b")
	old[1].Capabilities = slices.DeleteFunc(feature.Names(), func(name string) bool { return name == "copies" })
	if got := h.fit(old, "new", 2); got != "aa" {
		t.Errorf("beside a node of 0.7, the copies get %q", got)
	}
}

func TestRollingDeployStaysAndNeedsRoomForOneMoreCopy(t *testing.T) {
	for taken, want := range map[uint64]string{100: "bb", 200: "shares the data of a.web on b"} {
		h, _ := withCopies(0, taken)
		if got := h.fit(h.nodes("a", "b"), "new", 2); !strings.Contains(got, want) {
			t.Errorf("with %d MiB of others: got %q, want %q", taken, got, want)
		}
	}
}

// choose returns the node for an instance that has to leave its own, or why there is none.
func (h smallHosts) choose(i *pb.Instance, all []*pb.Instance, names ...string) string {
	nodes := Together(Weigh(h.nodes(names...), i, h.gauge()), i, ledger.Sharers(i.GetSpec(), slices.Clone(all)),
		func(*pb.Instance) bool { return false }, h.gauge())
	chosen, err := Place(nodes, i.GetSpec(), 1)
	if err != nil {
		return err.Error()
	}
	return chosen[0].ID
}

func TestMovedCopyFindsRoomForAllAndTheOthersFollow(t *testing.T) {
	for _, c := range []struct {
		a, c          uint64 // MiB that others take
		first, second string // the nodes of the copies; the second one is placed
		want          string
	}{
		{0, 500, "b", "b", "a"},
		{500, 0, "b", "b", "c"},
		{500, 500, "b", "b", "2 instances that share their data need"},
		{300, 0, "a", "b", "a"},
		{500, 600, "", "", "a"},
		{700, 0, "a", "", "c"},
		{700, 500, "a", "", "shares the data of a.web on a"},
	} {
		h, copies := withCopies(c.a, 0, c.c)
		copies[0].NodeId, copies[1].NodeId = c.first, c.second
		if got := h.choose(copies[1], copies, "a", "c"); got != c.want && (len(c.want) == 1 || !strings.Contains(got, c.want)) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestJobOnlyFollowsItsProcess(t *testing.T) {
	h, copies := withCopies(0, 0, 0)
	job := h.run("a", sharer("job", "old"), 0)
	job.Generation, job.Revision = 1, 1
	if got := h.choose(job, append(copies, job), "b", "c"); got != "b" {
		t.Errorf("beside its process, it gets %q", got)
	}
	if got := h.choose(job, append(copies, job), "c"); !strings.Contains(got, "must run beside a.web") {
		t.Errorf("without the node of its process, it gets %q", got)
	}
	if got := h.choose(job, []*pb.Instance{job}, "c"); got != "c" {
		t.Errorf("without a process, it gets %q", got)
	}
}

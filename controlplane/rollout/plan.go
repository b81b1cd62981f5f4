package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Start is an instance to start.
type Start struct {
	ID   string
	Spec *pb.InstanceSpec
	// The records from which the spec or its previous one is derived.
	Sources []*pb.Instance
}

// line is an instance that nothing replaces yet, followed by live ones that it has not replaced
// yet.
type line []*pb.Instance

// ids returns the ids of all instances of the line.
func (l line) ids() []string {
	ids := make([]string, 0, len(l))
	for _, i := range l {
		ids = append(ids, i.GetInstanceId())
	}
	return ids
}

// current returns the instance whose settings count: the newest one that runs.
func (l line) current() *pb.Instance {
	for _, i := range l {
		if i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			return i
		}
	}
	return l[0]
}

// lines groups the live instances among some with the same name, oldest first.
func lines(named []*pb.Instance) []line {
	byID := map[string]*pb.Instance{}
	for _, i := range named {
		byID[i.GetInstanceId()] = i
	}
	var live []*pb.Instance
	olds := map[string][]*pb.Instance{} // by id, what an instance replaces
	replaced := map[string]bool{}
	for _, i := range named {
		if !fact.Live(i.GetStatus()) {
			continue
		}
		live = append(live, i)
		for _, old := range predecessors(i, byID) {
			replaced[old.GetInstanceId()] = true
			if fact.Live(old.GetStatus()) {
				olds[i.GetInstanceId()] = append(olds[i.GetInstanceId()], old)
			}
		}
	}
	slices.SortFunc(live, byAge)
	var all []line
	for _, i := range live {
		if !replaced[i.GetInstanceId()] {
			older := olds[i.GetInstanceId()]
			slices.SortFunc(older, func(a, b *pb.Instance) int { return byAge(b, a) })
			all = append(all, append(line{i}, older...))
		}
	}
	return all
}

func byAge(a, b *pb.Instance) int {
	return cmp.Or(a.GetCreatedAt().AsTime().Compare(b.GetCreatedAt().AsTime()),
		strings.Compare(a.GetInstanceId(), b.GetInstanceId()))
}

// predecessors returns what an instance replaces, also through others that have ended. One of them
// may be listed as live only because its node was lost before it could report the end.
func predecessors(i *pb.Instance, byID map[string]*pb.Instance) (all []*pb.Instance) {
	seen := map[string]bool{i.GetInstanceId(): true}
	for chain := []*pb.Instance{i}; len(chain) > 0; chain = chain[1:] {
		for _, id := range chain[0].GetSpec().GetReplaces() {
			if old := byID[id]; old != nil && !seen[id] {
				seen[id] = true
				all, chain = append(all, old), append(chain, old)
			}
		}
	}
	return all
}

// Newest returns the live instances that nothing replaces yet, and how many others are finishing
// their work.
func Newest(named []*pb.Instance) (newest []*pb.Instance, older int) {
	for _, l := range lines(named) {
		newest, older = append(newest, l[0]), older+len(l)-1
	}
	return newest, older
}

// Next returns what an update does next. named are all known records with its name.
func Next(u *pb.Update, named []*pb.Instance) Step {
	all := lines(named)
	var p Step
	if p.Failed = failed(u, named); p.Failed != nil || len(all) == 0 {
		return p
	}
	wanted := cmp.Or(int(u.GetCount()), len(all))
	if len(all) > wanted {
		p.Surplus = surplus(u, all, len(all)-wanted)
	}
	for _, l := range all {
		if l[0].GetSpec().GetUpdateId() == u.GetUpdateId() || slices.Contains(p.Surplus, l[0]) {
			continue
		}
		if next := target(u, l); next != nil {
			next.Replaces, next.Previous, next.UpdateId = l.ids(), Current(l.current()), u.GetUpdateId()
			p.Starts = append(p.Starts, Start{derive(u, l[0].GetInstanceId()), next, l})
		}
	}
	known := map[string]*pb.Instance{}
	for _, i := range named {
		known[i.GetInstanceId()] = i
	}
	for n, more := 0, wanted-len(all); more > 0; n++ {
		id := derive(u, fmt.Sprint(n))
		if i := known[id]; i != nil {
			if !fact.Live(i.GetStatus()) { // a command that has ended
				more--
			}
			continue
		}
		more--
		spec := cmp.Or(target(u, all[0]), Current(all[0][0]))
		spec.UpdateId = u.GetUpdateId()
		p.Starts = append(p.Starts, Start{id, spec, all[0]})
	}
	return p
}

// AwaitRuns keeps an update from replacing a schedule during a run, until the update has waited for
// [fact.RunWithin].
func (s *Step) AwaitRuns(waited time.Duration) {
	s.Starts = slices.DeleteFunc(s.Starts, func(start Start) bool {
		old := start.Sources[0]
		awaited := fact.InRun(old) && waited < fact.RunWithin(old.GetSpec())
		if awaited {
			s.Awaited = append(s.Awaited, old)
		}
		return awaited
	})
}

// Unproven returns how many new instances of an update may still fail to replace the old ones, and
// how many old ones are finishing their work. An instance that serves HTTP requests is proven when
// it runs, and another one when the old one has been stopped.
func Unproven(u *pb.Update, named []*pb.Instance) (unproven, finishing int) {
	for _, l := range lines(named) {
		running := l[0].GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING
		if l[0].GetSpec().GetUpdateId() == u.GetUpdateId() && (!running || !fact.ServesHTTP(l[0].GetSpec()) && len(l) > 1) {
			unproven++
		}
		finishing += len(l) - 1
	}
	return unproven, finishing
}

// failed returns a new instance that has ended while the old one still runs, or that has crashed.
func failed(u *pb.Update, named []*pb.Instance) *pb.Instance {
	live := map[string]bool{}
	for _, i := range named {
		live[i.GetInstanceId()] = fact.Live(i.GetStatus())
	}
	for _, i := range named {
		crashed := i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_CRASHED
		tooEarly := fact.Ended(i.GetStatus()) &&
			slices.ContainsFunc(i.GetSpec().GetReplaces(), func(id string) bool { return live[id] })
		if i.GetSpec().GetUpdateId() == u.GetUpdateId() && (crashed || tooEarly) {
			return i
		}
	}
	return nil
}

// target returns the settings that a line will have, or nil if it has them.
func target(u *pb.Update, l line) *pb.InstanceSpec {
	var next *pb.InstanceSpec
	if u.GetRollback() {
		next = before(l[0])
	} else {
		next = change(Current(l.current()), u.GetSpec(), u.GetFields().GetPaths())
	}
	if next == nil || same(next, Current(l[0])) {
		return nil
	}
	return next
}

// surplus returns the newest instances of lines to stop. It chooses those that the update has not
// replaced, on nodes with many others.
func surplus(u *pb.Update, all []line, count int) (stop []*pb.Instance) {
	on := map[string]int{}
	for _, l := range all {
		on[l[0].GetNodeId()]++
	}
	isNew := func(l line) bool { return l[0].GetSpec().GetUpdateId() == u.GetUpdateId() }
	left := slices.Clone(all)
	for range count {
		worst := slices.MaxFunc(left, func(a, b line) int {
			if isNew(a) != isNew(b) {
				if isNew(b) {
					return 1
				}
				return -1
			}
			return cmp.Or(on[a[0].GetNodeId()]-on[b[0].GetNodeId()], strings.Compare(a[0].GetInstanceId(), b[0].GetInstanceId()))
		})
		on[worst[0].GetNodeId()]--
		stop = append(stop, worst[0])
		left = slices.DeleteFunc(left, func(l line) bool { return l[0] == worst[0] })
	}
	return stop
}

// Undo returns what to do to return to what ran before an update: instances to start, and others to
// stop, whose predecessors still run.
func Undo(u *pb.Update, named []*pb.Instance) (starts []Start, stops []*pb.Instance) {
	known := map[string]bool{}
	for _, i := range named {
		known[i.GetInstanceId()] = true
	}
	for _, l := range lines(named) {
		i := l[0]
		if i.GetSpec().GetUpdateId() != u.GetUpdateId() {
			continue
		}
		previous := before(i)
		if previous == nil || len(l) > 1 {
			stops = append(stops, i)
			continue
		}
		if id := derive(u, "undo "+i.GetInstanceId()); !known[id] {
			previous.Replaces = l.ids()
			starts = append(starts, Start{id, previous, l})
		}
	}
	return starts, stops
}

// derive returns the id of the instance that an update starts for a reason.
func derive(u *pb.Update, reason string) string { return Derive(u.GetUpdateId(), reason) }

// Derive returns a UUID that depends only on another one and a reason.
func Derive(id, reason string) string {
	space, err := uuid.Parse(id)
	if err != nil {
		space = uuid.NameSpaceOID // checked when the update began
	}
	return uuid.NewSHA1(space, []byte(reason)).String()
}

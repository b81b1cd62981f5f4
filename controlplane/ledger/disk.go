package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The copies of a process, its cron jobs and `exec --no-pause` share one disk, so they must run on
// one node: their home. Nothing records the home. It follows from where the copies are, and a copy
// that the leader starts elsewhere takes it along. That copy gets its permission once nothing can
// run on the old node. The others are strays then, which wait until the leader has moved them.

// Sharers returns the live instances that use the disk of a spec, or nil unless any of them or the
// spec itself shares it.
func (n Now) Sharers(spec *pb.InstanceSpec) []*pb.Instance {
	if !fact.UsesDisk(spec) {
		return nil
	}
	name := fact.DataName(spec)
	return Sharers(spec, append(n.ledger.index.Named(name), n.ledger.index.ActingFor(name)...))
}

// Sharers is like [Now.Sharers] for any records. It overwrites them.
func Sharers(spec *pb.InstanceSpec, records []*pb.Instance) []*pb.Instance {
	all := slices.DeleteFunc(records, func(i *pb.Instance) bool {
		return !fact.Live(i.GetStatus()) || !fact.UsesDisk(i.GetSpec()) || fact.DataName(i.GetSpec()) != fact.DataName(spec)
	})
	if !fact.SharesDisk(spec) && !slices.ContainsFunc(all, func(i *pb.Instance) bool { return fact.SharesDisk(i.GetSpec()) }) {
		return nil
	}
	return all
}

// Home returns the copy whose node the sharers of a disk belong on, or nil if they have no copy. It
// may lack a node. One that is starting or replacing another comes first, because it is the
// leader's latest choice.
func Home(sharers []*pb.Instance, rests func(*pb.Instance) bool) *pb.Instance {
	copies := slices.DeleteFunc(slices.Clone(sharers), func(i *pb.Instance) bool { return fact.RunsBeside(i.GetSpec()) })
	if len(copies) == 0 {
		return nil
	}
	replaces := func(next, old *pb.Instance) bool {
		return slices.Contains(next.GetSpec().GetReplaces(), old.GetInstanceId())
	}
	rank := func(i *pb.Instance) int {
		isOld := slices.ContainsFunc(copies, func(next *pb.Instance) bool { return replaces(next, i) })
		isNext := starting(i) || slices.ContainsFunc(copies, func(old *pb.Instance) bool { return replaces(i, old) })
		return slices.Index([]bool{i.GetNodeId() == "", isOld, !isNext && (!runs(i) || rests(i)), !isNext, true}, true)
	}
	return slices.MaxFunc(copies, func(a, b *pb.Instance) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.GetNodeId(), b.GetNodeId()))
	})
}

// Rests reports whether an instance may only run again with the leader's permission.
func (n Now) Rests(i *pb.Instance) bool { return n.ledger.term != nil && n.ledger.term.rests(i) }

func (t *Term) rests(i *pb.Instance) bool {
	_, rests := t.held[heldOf(i)]
	return rests
}

// awaitsHome reports whether an instance must wait, because its disk belongs on another node or may
// still be open there.
func (t *Term) awaitsHome(i *pb.Instance, w Waits, now time.Time) (waits bool) {
	sharers := slices.DeleteFunc(Now{ledger: t.ledger}.Sharers(i.GetSpec()), func(other *pb.Instance) bool {
		return t.compiling[heldOf(other)]
	})
	home := Home(sharers, t.rests)
	worksElsewhere := func(job *pb.Instance) bool {
		return job.GetNodeId() != w.NodeID && t.isAtWork(job, now) && !w.Ended(job.GetNodeId(), job.GetNodeEpoch())
	}
	switch {
	case home == nil && slices.ContainsFunc(sharers, worksElsewhere): // without a process, jobs take turns
		return true
	case home != nil && home.GetNodeId() != w.NodeID:
		if runs(home) && w.Gather != nil {
			w.Gather(i)
		}
		return true
	}
	for _, other := range sharers {
		if other.GetInstanceId() != i.GetInstanceId() && t.holdAll(other, w, w.NodeID) {
			waits = true
		}
	}
	return waits
}

// holdAll holds an instance wherever it may run, except on one node. It may be moving. holdAll
// reports whether there is such a place.
func (t *Term) holdAll(i *pb.Instance, w Waits, except string) (mayRun bool) {
	e := t.ledger.entry(i.GetInstanceId())
	for _, one := range append([]*pb.Instance{i, e.record}, e.others()...) {
		if except != "" && one.GetNodeId() == except || t.rests(one) || !fact.Live(one.GetStatus()) ||
			w.Ended(one.GetNodeId(), one.GetNodeEpoch()) {
			continue
		}
		mayRun = true
		if one.GetNodeId() != "" {
			w.Hold(one)
		}
	}
	return mayRun
}

package rollout

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The copies of a process with data share one disk. The first one of a release starts alone, since
// it may migrate the data. Replacements then go one at a time, so that the host needs room for only
// one further copy.

// startCopies adds the starts for the missing copies. right and wrong are the lines with the
// settings of the goal and those with others.
func (s *Step) startCopies(g Goal, right, wrong []line, missing int, named []*pb.Instance) {
	takesOver := len(right) == 0 && !mayRoll(g, wrong)
	if takesOver {
		wrong = together(wrong)
	}
	wrong = s.keep(wrong, missing)
	slices.SortStableFunc(wrong, byNumber)
	all, number := g.starts(wrong, missing, named), uint32(0)
	for n, start := range all {
		for slices.ContainsFunc(right, func(l line) bool { return numberOf(l) == number }) {
			number++
		}
		start.Spec.Copy, start.Spec.SharesDisk = number, n > 0 || !takesOver
		number++
		if g.Count > 1 {
			start.Spec.Copies = uint32(g.Count)
		}
	}
	now := len(all)
	switch {
	case len(s.Starting) > 0, slices.ContainsFunc(right, func(l line) bool { return len(l) > 1 }):
		now = 0
	case len(wrong) > 0, !slices.ContainsFunc(right, isRunning):
		now = min(now, 1)
	}
	s.Starts, s.Later = all[:now], all[now:]
}

// numbered moves copies from right to wrong, unless they are the oldest with their number, and that
// is below count. Apps give work to a certain number. A leader may have given one out twice, if it
// had not heard of all copies.
func numbered(right, wrong []line, count int) (kept, others []line) {
	taken := map[uint32]bool{}
	for _, l := range right {
		if number := numberOf(l); taken[number] || int(number) >= count {
			wrong = append(wrong, l)
		} else {
			taken[number], kept = true, append(kept, l)
		}
	}
	return kept, wrong
}

// withoutDuplicates leaves out the copies that got the number of a kept one. The release itself
// stops those, so their end is neither a failure nor a success.
func withoutDuplicates(named []*pb.Instance, kept []line) []*pb.Instance {
	return slices.DeleteFunc(slices.Clone(named), func(i *pb.Instance) bool {
		return slices.ContainsFunc(kept, func(l line) bool { return numberOf(l) == i.GetSpec().GetCopy() && byAge(l[0], i) < 0 })
	})
}

// together returns one line for the copies of a process with data, so that one instance replaces
// all of them at once. It returns other lines as they are.
func together(old []line) []line {
	if !slices.ContainsFunc(old, writesAlone) {
		return old
	}
	slices.SortStableFunc(old, byNumber)
	return []line{slices.Concat(old...)}
}

// mayRoll reports whether new copies may run beside the old ones. Both versions must have accepted
// that, by having several copies.
func mayRoll(g Goal, old []line) bool {
	hasHome := slices.ContainsFunc(old, func(l line) bool { return l[0].GetNodeId() != "" })
	return g.Count > 1 && len(old) > 1 && hasHome && !slices.ContainsFunc(old, func(l line) bool {
		return !writesAlone(l) || l[0].GetSpec().GetVolume() != g.Spec.GetVolume()
	})
}

func writesAlone(l line) bool { return fact.WritesAlone(l[0].GetSpec()) }
func isRunning(l line) bool   { return l[0].GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING }
func numberOf(l line) uint32  { return l[0].GetSpec().GetCopy() }
func byNumber(a, b line) int  { return cmp.Compare(numberOf(a), numberOf(b)) }

package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Goal describes all instances that a name should have when a release ends. Unlike an update, it
// has all settings, and there may be no instances before or after.
type Goal struct {
	ID    string // a UUID; the update id of new instances
	Name  string
	Spec  *pb.InstanceSpec
	Count int
	// Undo is set if the goal is what ran before a failed release. New instances needn't prove
	// themselves then, and those that end are started again a few times.
	Undo bool
	// Restart is the id of the release, if that also replaces instances with the right settings.
	Restart string
	// NewSecrets is set if the instances of that release get other values of secrets. An undo keeps
	// none of them.
	NewSecrets bool
	// Awaits reports whether to wait for the work of an old task or schedule, instead of stopping it.
	// It may be nil.
	Awaits func(*pb.Instance) bool
}

// undoRetries is how often each instance of an undo may fail.
const undoRetries = 2

// Step is what to do next to reach a goal, or to finish an update.
type Step struct {
	Starts []Start
	// Later are the copies of a process that start after those above.
	Later []Start
	// Instances to stop before anything starts: those that must not run twice, and those that don't
	// run yet while their predecessors have the right settings.
	First []*pb.Instance
	// Old instances whose work must end before anything starts.
	Awaited []*pb.Instance
	// Instances to stop when the new instances of all goals have proven themselves.
	Surplus []*pb.Instance
	// New instances that don't run yet.
	Starting []*pb.Instance
	// How many new instances of an update may still fail to replace the old ones.
	Unproven int
	// How many old instances the leader is about to stop, because others have replaced them.
	Finishing int
	// JobsWithin is how long old workers may take to finish their jobs.
	JobsWithin time.Duration
	// Overtime is how much longer than usual a process may take to exit. Its successor waits for that.
	Overtime time.Duration
	// OnTrial is set if a new command runs. It may still fail right after its start.
	OnTrial bool
	// A new instance that has failed. The other fields don't matter then.
	Failed *pb.Instance
}

// Unready returns how many instances must still stop or start until all new ones run.
func (s Step) Unready() int {
	return len(s.First) + len(s.Awaited) + len(s.Starts) + len(s.Later) + len(s.Starting) + s.Unproven
}

// Reach returns what to do next to reach a goal. named are all known records with its name.
func Reach(g Goal, named []*pb.Instance) Step {
	s := Step{JobsWithin: JobsWithin(named), Overtime: Overtime(named)}
	var right, wrong []line
	for _, l := range lines(named) {
		switch {
		case g.fits(l[0]):
			right = append(right, l)
		case isAtWork(l[0]) && g.Awaits != nil && g.Awaits(l[0]):
			s.Awaited = append(s.Awaited, l[0])
		case len(l) > 1 && g.fits(l[1]) && l[0].GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING:
			s.First = append(s.First, l[0])
		case g.Count > 0 && !mayOverlap(l[0].GetSpec(), g.Spec):
			s.First = append(s.First, l...)
		default:
			wrong = append(wrong, l)
		}
	}
	if len(s.First)+len(s.Awaited) > 0 {
		return s
	}
	counted := named
	if fact.WritesAlone(g.Spec) {
		right, wrong = numbered(right, wrong, g.Count)
		counted = withoutDuplicates(named, right)
	}
	completed, failures := g.ended(counted)
	wanted := max(g.Count-completed, 0)
	right = s.keep(right, wanted)
	for _, l := range right {
		s.watch(g, l)
	}
	missing := wanted - len(right)
	if g.Undo && fact.RunsOnce(g.Spec) { // it has run before the release
		missing = 0
	}
	if missing > 0 && len(failures) > 0 && (!g.Undo || len(failures) > undoRetries*g.Count) {
		s.Failed = slices.MinFunc(failures, byAge)
	}
	if fact.WritesAlone(g.Spec) {
		s.startCopies(g, right, wrong, missing, named)
		return s
	}
	s.Starts = g.starts(s.keep(together(wrong), missing), missing, named)
	return s
}

// JobsWithin returns how long the live instances among some may take to finish their jobs.
func JobsWithin(named []*pb.Instance) time.Duration { return longestOf(named, fact.JobsWithin) }

// Overtime returns the longest [fact.Overtime] of the live instances among some.
func Overtime(named []*pb.Instance) time.Duration { return longestOf(named, fact.Overtime) }

func longestOf(named []*pb.Instance, of func(*pb.InstanceSpec) time.Duration) (longest time.Duration) {
	for _, i := range named {
		if fact.Live(i.GetStatus()) {
			longest = max(longest, of(i.GetSpec()))
		}
	}
	return longest
}

// isAtWork reports whether stopping an instance would interrupt work that nothing does again.
func isAtWork(i *pb.Instance) bool {
	return i.GetNodeId() != "" && !i.GetSpec().GetReleaseStep() && (fact.RunsOnce(i.GetSpec()) || fact.InRun(i))
}

// mayOverlap reports whether a new instance may start before the old one has ended. The runs of a
// schedule that must not run twice wait for that by themselves, and so does a process.
func mayOverlap(old, next *pb.InstanceSpec) bool {
	if fact.TakesOver(next) {
		return fact.TakesOver(old) || !fact.StopsOnPartition(old)
	}
	if fact.StopsOnPartition(next) {
		return fact.HasSchedule(old) && fact.HasSchedule(next)
	}
	return !fact.StopsOnPartition(old)
}

// fits reports whether an instance can stay. A restart keeps only its own instances, and its undo
// keeps those only if they run.
func (g Goal) fits(i *pb.Instance) bool {
	switch restarted := i.GetSpec().GetUpdateId() == g.Restart; {
	case g.Restart == "":
	case !g.Undo && !restarted,
		g.Undo && restarted && (g.NewSecrets || i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING):
		return false
	}
	return g.Count > 0 && Runs(i, g.Spec)
}

// Runs reports whether an instance has the settings of a spec.
func Runs(i *pb.Instance, spec *pb.InstanceSpec) bool { return same(Current(i), spec) }

// Completed reports whether an instance is a command that has ended by itself, with success.
func Completed(i *pb.Instance) bool {
	policy := i.GetSpec().GetRestartPolicy().GetPolicyType()
	return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED && i.ExitCode != nil && i.GetExitCode() == 0 &&
		(policy == pb.PolicyType_POLICY_TYPE_NEVER || policy == pb.PolicyType_POLICY_TYPE_ON_FAILURE)
}

// ended returns how many new instances have completed, and those that have ended in other ways.
func (g Goal) ended(named []*pb.Instance) (completed int, failures []*pb.Instance) {
	for _, i := range named {
		switch {
		case i.GetSpec().GetUpdateId() != g.ID || fact.Live(i.GetStatus()):
		case Completed(i):
			completed++
		default:
			failures = append(failures, i)
		}
	}
	return completed, failures
}

// keep returns at most count lines: the copies with the lowest numbers, or else lines on as many
// nodes as possible. The others become surplus.
func (s *Step) keep(all []line, count int) []line {
	if len(all) <= count {
		return all
	}
	on, rank := map[string]int{}, map[*pb.Instance]int{}
	for _, l := range all {
		rank[l[0]] = len(all)
		if l[0].GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			rank[l[0]] = on[l[0].GetNodeId()]
			on[l[0].GetNodeId()]++
		}
	}
	slices.SortStableFunc(all, func(a, b line) int { return cmp.Or(byNumber(a, b), cmp.Compare(rank[a[0]], rank[b[0]])) })
	for _, l := range all[count:] {
		s.Surplus = append(s.Surplus, l...)
	}
	return all[:count]
}

// watch adds what is left to do for a line that has the right settings.
func (s *Step) watch(g Goal, l line) {
	i := l[0]
	command := fact.TraitsOf(g.Spec).Resident
	if command { // a short one never runs long enough for the leader to stop its predecessors
		s.Surplus = append(s.Surplus, l[1:]...)
	} else {
		s.Finishing += len(l) - 1
	}
	switch status := i.GetStatus(); {
	case i.GetSpec().GetUpdateId() != g.ID:
	case !g.Undo && fact.Lasts(g.Spec) && hasCrashed(i), // its next run may take long to fail
		!g.Undo && fact.ServesHTTP(g.Spec) && KeepsExiting(i):
		s.Failed = i
	case status == pb.InstanceStatus_INSTANCE_STATUS_STARTING,
		status != pb.InstanceStatus_INSTANCE_STATUS_RUNNING && (fact.ServesHTTP(g.Spec) || i.GetNodeId() == ""):
		s.Starting = append(s.Starting, i)
	case !command || g.Undo:
	case guestFailed(i):
		s.Failed = i
	default:
		s.OnTrial = true
	}
}

// guestFailed reports whether the guest of a live instance has failed, and is or was restarted.
func guestFailed(i *pb.Instance) bool {
	return i.GetLastError() != "" && (i.GetRestartAt() != nil || i.GetRestarts() > 1)
}

// hasCrashed reports whether a live instance waits for its restart, because its guest has failed.
func hasCrashed(i *pb.Instance) bool {
	why := i.GetLastError()
	return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RESTARTING && i.GetRestartAt() != nil && i.GetNodeId() != "" &&
		why != "" && !strings.HasPrefix(why, fact.NodeDown)
}

// KeepsExiting reports whether an instance waits for its third restart or a later one, after an
// exit with code 0. A server may exit once on purpose, for example after its setup.
func KeepsExiting(i *pb.Instance) bool {
	return i.GetRestartAt() != nil && i.GetRestarts() > 1 && i.ExitCode != nil && i.GetExitCode() == 0
}

// starts returns count new instances. The first ones replace the old lines.
func (g Goal) starts(old []line, count int, named []*pb.Instance) (all []Start) {
	known, tried := map[string]bool{}, map[string]int{}
	for _, i := range named {
		known[i.GetInstanceId()] = true
	}
	for n := range count {
		spec, reason := fact.WithDefaults(g.Spec), g.Name
		spec.UpdateId = g.ID
		var sources line
		if n < len(old) {
			sources = old[n]
			spec.Replaces, spec.Previous, reason = old[n].ids(), Current(old[n].current()), old[n][0].GetInstanceId()
		}
		id := ""
		for ; id == "" || known[id]; tried[reason]++ {
			id = Derive(g.ID, fmt.Sprintf("%s %d", reason, tried[reason]))
		}
		all = append(all, Start{id, spec, sources})
	}
	return all
}

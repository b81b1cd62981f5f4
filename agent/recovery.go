package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// acceptPatience is how long a start waits for the registration of a node that has just started.
const acceptPatience = 3 * time.Second

// errLeaving ends the context of all instances when the node leaves or the agent ends.
var errLeaving = errors.New("its node left")

// openJournal restores the records of the agent's earlier life. Live instances wait for Resume
// before they run again.
func (a *Agent) openJournal() error {
	if a.cfg.JournalDir == "" {
		return nil
	}
	found, err := a.recorder.open(journal.Config{Dir: a.cfg.JournalDir, Log: a.log, Registerer: a.cfg.Registerer})
	if err != nil {
		return err
	}
	a.epoch, a.term = number(found.Meta[metaEpoch]), number(found.Meta[metaTerm])
	slices.SortFunc(found.Records, func(a, b *pb.Instance) int { // retention expects the oldest end first
		return a.GetFinishedAt().AsTime().Compare(b.GetFinishedAt().AsTime())
	})
	for _, rec := range found.Records {
		a.epoch = max(a.epoch, rec.GetNodeEpoch())
		a.recover(rec)
	}
	if len(found.Records) > 0 {
		a.log.Info("read the journal", "instances", len(found.Records), "to_resume", len(a.live), "epoch", a.epoch)
	}
	return nil
}

// recover restores one record.
func (a *Agent) recover(rec *pb.Instance) {
	hash, err := moduleOf(rec.GetSpec())
	if err != nil {
		a.log.Error("ignoring a journal record without a valid module hash", "instance_id", rec.GetInstanceId(), "err", err)
		return
	}
	if !fact.Live(rec.GetStatus()) {
		a.facts.put(rec, nil)
		a.retainLocked(endedInstance{id: rec.GetInstanceId(), generation: rec.GetGeneration(), at: rec.GetFinishedAt().AsTime()})
		return
	}
	rec = revise(rec)
	rec.NodeName, rec.Usage = a.cfg.NodeName, fact.AtRest(rec.GetUsage())
	rec.SecretState = nil // the values were only in memory
	if !wasLeftBehind(rec) {
		rec.LastError = fact.NodeDown + "; waiting for the cluster to confirm the restart"
	}
	rec.Status, rec.RestartAt = pb.InstanceStatus_INSTANCE_STATUS_RESTARTING, nil
	i := newInstance(a.life, rec, &order{hash: hash, cause: context.Background()}, a.outputFor(rec))
	i.links, i.components = a.newLinks(i.id), components{of: i, agent: a}
	i.resumes, i.lease.held = true, true
	close(i.left) // it is past starting: requests get its record
	a.live[i.id] = i
	a.outputs[i.id] = i.out
	a.facts.put(rec, nil)
}

// startResumed starts the supervisors of recovered instances.
func (a *Agent) startResumed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, i := range a.live {
		if i.resumes {
			a.work.Add(1)
			go newSupervisor(a, i).supervise()
		}
	}
}

// NamesInApps returns the names of those of some instances that belong to apps, by their ids.
func (a *Agent) NamesInApps(ids map[string]uint64) map[string]string {
	names := map[string]string{}
	for id := range ids {
		if spec := a.facts.get(id).GetSpec(); spec.GetApp() != "" {
			names[id] = spec.GetName()
		}
	}
	return names
}

// Resuming returns the generations of the recovered instances that wait for Resume, by instance ID.
func (a *Agent) Resuming() map[string]uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	waiting := map[string]uint64{}
	select {
	case <-a.resumed:
		return waiting
	default:
	}
	for id, i := range a.live {
		if i.resumes {
			waiting[id] = i.generation
		}
	}
	return waiting
}

// Resume lets recovered instances run again, with the leader's answer to the node's registration.
//
// The agent drops superseded instances, and all of them if the epoch is higher than the one it
// knows. After a clean shutdown, the others start at once. After a crash, their restart policies
// decide.
func (a *Agent) Resume(answer *pb.RegisterNodeResponse) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.raiseEpochLocked(answer.GetEpoch())
	select {
	case <-a.resumed: // the node has registered again
		a.recorder.version.exceed(answer.GetJournalVersion())
		return
	default:
	}
	a.dropTakenLocked(true)
	for _, id := range answer.GetSuperseded() {
		if i := a.live[id]; i != nil && i.resumes {
			a.stopLocked(id, true, errStopped)
		}
	}
	close(a.resumed)
	var dropped []*instance
	for _, i := range a.live {
		if i.resumes && i.ctx.Err() != nil {
			dropped = append(dropped, i)
		}
	}
	go func() { // the instances end before the agent does
		for _, i := range dropped {
			<-i.done
		}
		a.takeBack(answer.GetEnded())
		a.recorder.version.exceed(answer.GetJournalVersion())
		close(a.recorder.version.compared)
	}()
}

// takeBack adds the records of ended instances that an outdated journal lacks. It waits for the
// disk, since the voters replace their copies by this agent's list next.
func (a *Agent) takeBack(ended []*pb.Instance) {
	if len(ended) == 0 {
		return
	}
	a.mu.Lock()
	for _, rec := range ended {
		id := rec.GetInstanceId()
		if own := a.facts.get(id); a.live[id] == nil && (own == nil || fact.Merge(own, rec) == rec) && a.recorder.put(rec, nil) {
			a.retainLocked(endedInstance{id: id, generation: rec.GetGeneration(), at: time.Now()})
		}
	}
	a.mu.Unlock()
	if err := a.recorder.durable(a.life); err != nil {
		a.log.Warn("could not store which instances had ended before the journal was lost", "err", err)
	}
}

// awaitAccepted waits until the leader has accepted the journal. An instance that started earlier
// would be dropped with the rest of an outdated journal, although its start was acknowledged.
func (a *Agent) awaitAccepted(ctx context.Context) error {
	if !a.JournalState().GetRecovered() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, acceptPatience)
	defer cancel()
	select {
	case <-a.recorder.version.compared:
		return nil
	case <-ctx.Done():
		return rpc.Errorf(rpc.CommunicationFailure, "node %s has just started, and has not registered with the leader yet; try again",
			a.cfg.NodeName)
	}
}

// awaitResume waits until a recovered instance may run again. After a crash of its node, that
// includes the backoff of its policy. It reports false if the instance has ended.
func (s *supervisor) awaitResume() bool {
	select {
	case <-s.agent.resumed:
	case <-s.ctx.Done():
	}
	if s.ctx.Err() != nil { // checked last, since both may have happened
		s.finishStopped(end{})
		return false
	}
	if !wasLeftBehind(s.rec.Load()) {
		return s.fail(end{why: fact.NodeDown})
	}
	rec := revise(s.rec.Load())
	rec.LastError = ""
	s.publish(rec, nil)
	return true
}

// fail records that a recovered instance does not run, and waits for the backoff of its policy. It
// reports false if the policy doesn't restart the instance.
func (s *supervisor) fail(e end) bool {
	rec := s.rec.Load()
	v := s.rules.next(true, 0, s.retries, rand.Float64()) //nolint:gosec // jitter is no secret
	rec = ended(rec, rec.GetRestarts(), e, v)
	s.agent.guests.counts.crashes.Add(1)
	if !v.restart {
		s.finish(rec, s.event(eventCrashed, rec, e.details(rec, v)))
		return false
	}
	s.publish(rec, s.event(eventCrashed, rec, e.details(rec, v)))
	if !retry.Pause(s.ctx, v.after) {
		s.finishStopped(end{})
		return false
	}
	s.retries = v.retries
	return true
}

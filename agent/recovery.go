package agent

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Keys of the journal's meta entries.
const (
	metaEpoch = "epoch" // the node's epoch
	metaTerm  = "term"  // the highest term of any order

	metaVersion = "version" // see version
)

// diskPatience is how long a start or stop waits for the journal. A slower disk counts as failed,
// so that the instance can start on another node.
const diskPatience = 3 * time.Second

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
	j, found, err := journal.Open(journal.Config{Dir: a.cfg.JournalDir, Log: a.log, Registerer: a.cfg.Registerer})
	if err != nil {
		return err
	}
	a.journal = j
	a.epoch, a.term = number(found.Meta[metaEpoch]), number(found.Meta[metaTerm])
	a.version.recovered = number(found.Meta[metaVersion])
	if slices.ContainsFunc(found.Damage, func(d journal.Damage) bool { return !d.Torn }) {
		a.version.recovered = 0 // like an older copy of the disk: the voters' records replace these
	}
	a.version.newest.Store(a.version.recovered)
	a.version.saved.Store(a.version.recovered)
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
	hash, err := modulestore.ParseHash(rec.GetSpec().GetModuleHash())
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
	rec.Status, rec.RestartAt = pb.InstanceStatus_INSTANCE_STATUS_RESTARTING, nil
	rec.LastError = fact.NodeDown + "; waiting for the cluster to confirm the restart"
	i := newInstance(a.life, rec, &order{hash: hash, cause: context.Background()}, newOutput(&a.logLimits))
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
			go a.supervise(i)
		}
	}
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
// knows. The restart policies decide about the others, as after a crash.
func (a *Agent) Resume(answer *pb.RegisterNodeResponse) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.raiseEpochLocked(answer.GetEpoch())
	select {
	case <-a.resumed: // the node has registered again
		a.version.exceed(answer.GetJournalVersion())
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
		a.version.exceed(answer.GetJournalVersion())
		close(a.version.compared)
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
		if own := a.facts.get(id); a.live[id] == nil && (own == nil || fact.Merge(own, rec) == rec) && a.put(rec, nil) {
			a.retainLocked(endedInstance{id: id, generation: rec.GetGeneration(), at: time.Now()})
		}
	}
	a.mu.Unlock()
	if err := a.durable(a.life); err != nil {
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
	case <-a.version.compared:
		return nil
	case <-ctx.Done():
		return rpc.Errorf(rpc.CommunicationFailure, "node %s has just started, and has not registered with the leader yet; try again",
			a.cfg.NodeName)
	}
}

// awaitResume waits until a recovered instance may run again, and for the backoff of its policy. It
// reports false if the instance has ended.
func (a *Agent) awaitResume(i *instance, rules policy) (retries uint32, goesOn bool) {
	select {
	case <-a.resumed:
	case <-i.ctx.Done():
	}
	if i.ctx.Err() != nil { // checked last, since both may have happened
		a.finishStopped(i, end{})
		return 0, false
	}
	return a.fail(i, rules, 0, end{why: fact.NodeDown})
}

// fail records that a recovered instance does not run, and waits for the backoff of its policy. It
// reports false if the policy doesn't restart the instance.
func (a *Agent) fail(i *instance, rules policy, retries uint32, e end) (uint32, bool) {
	rec := i.rec.Load()
	v := rules.next(true, 0, retries, rand.Float64()) //nolint:gosec // jitter is no secret
	rec = ended(rec, rec.GetRestarts(), e, v)
	a.counts.crashes.Add(1)
	if !v.restart {
		a.finish(i, rec, a.event(eventCrashed, rec, e.details(rec, v)))
		return 0, false
	}
	a.publish(i, rec, a.event(eventCrashed, rec, e.details(rec, v)))
	if !pause(i.ctx, v.after) {
		a.finishStopped(i, end{})
		return 0, false
	}
	return v.retries, true
}

// put publishes a record and adds it to the journal. It reports false if a higher generation is
// known.
func (a *Agent) put(rec *pb.Instance, event *pb.Event) bool {
	if !a.facts.put(rec, event) {
		return false
	}
	if a.journal != nil {
		a.journal.Put(rec) // callers that acknowledge it wait with durable
	}
	return true
}

// forget removes a record, also from the journal.
func (a *Agent) forget(id string, generation uint64, final bool, event *pb.Event) {
	a.facts.remove(id, generation, final, event)
	if a.journal != nil {
		a.journal.Remove(id, generation)
	}
}

func (a *Agent) noteNumber(key string, n uint64) journal.Ticket {
	if a.journal == nil {
		return journal.Ticket{}
	}
	return a.journal.SetMeta(key, binary.BigEndian.AppendUint64(nil, n))
}

func number(b []byte) uint64 {
	if len(b) != 8 { // missing
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// published returns a ticket for everything published so far.
func (a *Agent) published() journal.Ticket {
	if a.journal == nil {
		return journal.Ticket{}
	}
	return a.journal.All()
}

// durable waits until everything published so far is on disk.
func (a *Agent) durable(ctx context.Context) error { return a.kept(ctx, a.published()) }

// kept waits until the ticket's entries are on disk.
func (a *Agent) kept(ctx context.Context, claim journal.Ticket) error {
	patient, cancel := context.WithTimeout(ctx, diskPatience)
	defer cancel()
	err := claim.Wait(patient)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return rpc.Errorf(rpc.Timeout, "the disk of node %s did not respond: %w", a.cfg.NodeName, err)
	}
	return rpc.Errorf(rpc.ResourceExhausted, "node %s can't write its journal: %w", a.cfg.NodeName, err)
}

// diskError returns an error that names this node and says what to do, if this node's disk is the
// cause of err. Otherwise it returns err.
func (a *Agent) diskError(err error) error {
	file, ok := errors.AsType[*fs.PathError](err)
	if !ok || file.Op == "fork/exec" { // the compiler could not start
		return err
	}
	return rpc.Errorf(rpc.ResourceExhausted, "node %s can't use its disk: %w; %s", a.cfg.NodeName, err,
		journal.Advice(filepath.Dir(file.Path), file.Err))
}

// runJournal starts the goroutine that writes the journal. The returned function writes the rest
// and stops it.
func (a *Agent) runJournal() (stop func() error) {
	if a.journal == nil {
		return func() error { return nil }
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	go func() { ran <- a.journal.Run(ctx) }()
	return func() error {
		cancel()
		if err := <-ran; err != nil {
			return fmt.Errorf("close the journal: %w", err)
		}
		return nil
	}
}

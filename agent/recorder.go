package agent

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// recorder publishes records: it adds them to the facts, which are reported to the voters, and to
// the journal. Both have their own lock.
type recorder struct {
	self    identity
	facts   *facts
	journal *journal.Journal // nil without a journal directory
	version version          // of the journal
}

func newRecorder(self identity, f *facts) *recorder {
	return &recorder{self: self, facts: f, version: version{compared: make(chan struct{}), news: make(chan struct{})}}
}

// open opens the journal, and returns what it holds from the agent's earlier life.
func (rc *recorder) open(cfg journal.Config) (journal.Recovered, error) {
	j, found, err := journal.Open(cfg)
	if err != nil {
		return found, err
	}
	rc.journal = j
	rc.version.recovered = number(found.Meta[metaVersion])
	if slices.ContainsFunc(found.Damage, func(d journal.Damage) bool { return !d.Torn }) {
		rc.version.recovered = 0 // like an older copy of the disk: the voters' records replace these
	}
	rc.version.newest.Store(rc.version.recovered)
	rc.version.saved.Store(rc.version.recovered)
	return found, nil
}

// writable reports whether the journal, if there is one, accepts writes in time.
func (rc *recorder) writable() bool {
	return rc.journal == nil || rc.journal.Trouble() == nil && rc.journal.Writing() < diskPatience
}

// Keys of the journal's meta entries.
const (
	metaEpoch = "epoch" // the node's epoch
	metaTerm  = "term"  // the highest term of any order

	metaVersion = "version" // see version
)

// diskPatience is how long a start or stop waits for the journal. A slower disk counts as failed,
// so that the instance can start on another node.
const diskPatience = 3 * time.Second

// put publishes a record and adds it to the journal. It reports false if a higher generation is
// known.
func (rc *recorder) put(rec *pb.Instance, event *pb.Event) bool {
	if !rc.facts.put(rec, event) {
		return false
	}
	if rc.journal != nil {
		rc.journal.Put(rec) // callers that acknowledge it wait with durable
	}
	return true
}

// forget removes a record, also from the journal.
func (rc *recorder) forget(id string, generation uint64, final bool, event *pb.Event) {
	rc.facts.remove(id, generation, final, event)
	if rc.journal != nil {
		rc.journal.Remove(id, generation)
	}
}

func (rc *recorder) noteNumber(key string, n uint64) journal.Ticket {
	if rc.journal == nil {
		return journal.Ticket{}
	}
	return rc.journal.SetMeta(key, binary.BigEndian.AppendUint64(nil, n))
}

func number(b []byte) uint64 {
	if len(b) != 8 { // missing
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// published returns a ticket that waits until all records so far are on disk.
func (rc *recorder) published() journal.Ticket {
	if rc.journal == nil {
		return journal.Ticket{}
	}
	return rc.journal.All()
}

// durable waits until everything published so far is on disk.
func (rc *recorder) durable(ctx context.Context) error { return rc.kept(ctx, rc.published()) }

// kept waits until the ticket's entries are on disk.
func (rc *recorder) kept(ctx context.Context, claim journal.Ticket) error {
	patient, cancel := context.WithTimeout(ctx, diskPatience)
	defer cancel()
	err := claim.Wait(patient)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return rpc.Errorf(rpc.Timeout, "the disk of node %s did not respond: %w", rc.self.name, err)
	}
	return rpc.Errorf(rpc.ResourceExhausted, "node %s can't write its journal: %w", rc.self.name, err)
}

// noteUsage writes the usage of a running instance to the journal if it has changed enough. It
// doesn't publish a new record.
func (rc *recorder) noteUsage(i *instance) {
	i.mu.Lock()
	defer i.mu.Unlock()
	rec, used := i.rec.Load(), i.usage()
	if rec.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING || used.GetFuel() < i.noted+max(1, rec.GetSpec().GetFuel()/100) {
		return
	}
	i.noted = used.GetFuel()
	rec = revise(rec)
	rec.Usage, rec.Revision = used, rec.GetRevision()-1
	rc.journal.Put(rec)
}

// runJournal starts the goroutine that writes the journal. The returned function writes the rest
// and stops it.
func (rc *recorder) runJournal() (stop func() error) {
	if rc.journal == nil {
		return func() error { return nil }
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	go func() { ran <- rc.journal.Run(ctx) }()
	return func() error {
		cancel()
		if err := <-ran; err != nil {
			return fmt.Errorf("close the journal: %w", err)
		}
		return nil
	}
}

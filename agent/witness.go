package agent

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// witnessed waits until a majority of the voters know everything that has happened here so far. The
// voter that sent the order learns it from the answer.
//
// A later leader always hears from one of these voters before it moves this node's instances
// elsewhere. So an acknowledged change survives the loss of this node, and a partition that cuts
// off this node together with the leader.
func (r *reports) witnessed(ctx context.Context, order *pb.Fence) error {
	know, err := r.awaitWitnesses(ctx, order)
	if err != nil {
		return rpc.Errorf(rpc.Timeout, "node %s carried out the order, but only %d of %d voters know about it yet; try again: %w",
			r.self.name, know, len(order.GetVoterIds()), err)
	}
	return nil
}

// awaitWitnesses waits until a majority of the voters in the order know everything that has
// happened here so far. It returns an error if ctx ends first. know is how many do.
func (r *reports) awaitWitnesses(ctx context.Context, order *pb.Fence) (know int, err error) {
	seq, began := r.facts.position(), time.Now()
	for {
		changed := r.voters.Changed()
		know, heard := r.whoKnows(seq, order)
		if 2*know > len(order.GetVoterIds()) || len(order.GetVoterIds()) == 0 {
			r.metrics.witness.Observe(time.Since(began).Seconds())
			return know, nil
		}
		if err := waitAny(ctx, changed, heard...); err != nil {
			r.metrics.unwitnessed.Inc()
			return know, err
		}
	}
}

// vouchFor returns the records of instances that a leader is about to rely on, to acknowledge them
// or to stop other copies. The leader may know these records only from reports, which are sent
// before the disk has them. If the journal can't store an instance, its order gives it up, but not
// after vouchFor has returned it as live.
func (a *Agent) vouchFor(ctx context.Context, order *pb.Fence, ids []string) ([]*pb.Instance, error) {
	if err := a.recorder.durable(ctx); err != nil {
		return nil, err
	}
	if err := a.reports.witnessed(ctx, order); err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	known := make([]*pb.Instance, 0, len(ids))
	for _, id := range ids {
		rec := a.facts.get(id)
		if rec == nil {
			continue
		}
		if i := a.live[id]; i != nil && !i.vouch() {
			continue // given up; it is about to end
		}
		known = append(known, rec)
	}
	return known, nil
}

// vouch promises not to give up the instance. It reports false if the instance has already been
// given up.
func (i *instance) vouch() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.vouched = !i.givenUp
	return i.vouched
}

// giveUp marks the instance as given up. It reports false if a leader already relies on it.
func (i *instance) giveUp() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.givenUp = !i.vouched && !i.resumes
	return i.givenUp
}

// whoKnows counts the voters that know everything up to seq: the sender of the order, this node,
// and those that have acknowledged it. The channels are closed when the count may have changed.
func (r *reports) whoKnows(seq uint64, order *pb.Fence) (know int, heard []<-chan struct{}) {
	knowing := map[string]bool{order.GetLeaderId(): true, r.self.id: true}
	streams, changed := r.all()
	heard = append(heard, changed)
	for _, s := range streams {
		seen, more := s.progress()
		heard = append(heard, more)
		if seen >= seq {
			knowing[s.voter.NodeID] = true
		}
	}
	for _, id := range order.GetVoterIds() {
		if knowing[id] {
			know++
		}
	}
	return know, heard
}

// Witnessed reports whether a voter on another node has the newest record of an instance.
func (a *Agent) Witnessed(id string) bool {
	seq := a.facts.seqOf(id)
	streams, _ := a.reports.all()
	for _, s := range streams {
		if seen, _ := s.progress(); seen >= seq && s.voter.NodeID != a.cfg.NodeID {
			return true
		}
	}
	return false
}

// all returns all report streams, and a channel that is closed when there are others.
func (r *reports) all() ([]*reportStream, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.streams)), r.changed
}

// progress returns the last sequence number that the voter has acknowledged, and a channel that is
// closed when it changes.
func (s *reportStream) progress() (seen uint64, more <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen, s.more
}

var errEnded = errors.New("done waiting")

// waitAny waits until one of the channels is closed. It starts a goroutine for each, which is fine
// for a handful of voters.
func waitAny(ctx context.Context, one <-chan struct{}, more ...<-chan struct{}) error {
	either, cancel := context.WithCancelCause(ctx)
	defer cancel(errEnded)
	for _, c := range more {
		go func() {
			select {
			case <-c:
				cancel(errEnded)
			case <-either.Done():
			}
		}()
	}
	select {
	case <-one:
		return nil
	case <-either.Done():
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return nil
	}
}

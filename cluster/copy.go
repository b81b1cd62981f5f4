package cluster

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Copy is this node's copy of the metadata.
type Copy struct {
	seats    *seatKeeper
	overview *overview
}

// Metadata returns this node's copy of the metadata.
func (c *Cluster) Metadata() Copy { return Copy{c.seats, c.overview} }

func (c Copy) seat() *raftcopy.Seat { return c.seats.current().copy }

// Copy describes the copy.
func (c Copy) Copy() *pb.DataCopy { return c.seats.guard.Describe(c.seat()) }

// Ready returns an error unless this node votes, and its copy is good and current.
func (c Copy) Ready(ctx context.Context) error { return c.seat().Ready(ctx) }

// LeadsIn returns the term in which this node leads, or 0.
func (c Copy) LeadsIn() uint64 {
	if now := c.overview.leadership(); now.Self {
		return now.Term
	}
	return 0
}

// HandOverTo is [raftcopy.Seat.HandOverTo].
func (c Copy) HandOverTo(ctx context.Context, nodeID string) error {
	return c.seat().HandOverTo(ctx, nodeID)
}

// MarkChosen is [raftcopy.Seat.MarkChosen].
func (c Copy) MarkChosen(term uint64) { c.seat().MarkChosen(term) }

// Verify reads the copy, and returns the parts that are damaged or were healed meanwhile.
func (c Copy) Verify(ctx context.Context, pace damage.Pace) ([]damage.Finding, error) {
	since := c.seats.guard.Damage.Watch()
	err := c.seat().Verify(ctx, pace)
	return since(), err
}

// Differs records that the copy differs from that of most voters. The node gets a new one.
// It returns the finding.
func (c Copy) Differs(index uint64) []damage.Finding {
	since := c.seats.guard.Damage.Watch()
	s := c.seats.current()
	s.copy.Wrong(damage.Errorf(s.quorum.dir(c.seats.cfg.DataDir),
		"at entry %d, the metadata differs from that of most voters", index))
	return since()
}

func (s *seat) read(ctx context.Context, pace damage.Pace) error {
	if err := s.bolt.Verify(ctx, pace); err != nil {
		return err
	}
	return s.snapshots.Verify(ctx, pace)
}

// replaceable reports whether other nodes may have what this node's copy has.
func (k *seatKeeper) replaceable() bool { return len(k.peers.addresses()) > 0 }

// quarantine moves the files of a quorum away. Its seat must be closed.
func (k *seatKeeper) quarantine(q Quorum, cause error) error {
	k.fsm.Reset()
	dir := q.dir(k.cfg.DataDir)
	return k.guard.Quarantine(raftlink.Founding(q), cause, filepath.Join(dir, logFile), filepath.Join(dir, "snapshots"))
}

// replaceUnfit gives the node an empty seat whenever its copy is unfit. It returns an error if
// there is no other node.
func (k *seatKeeper) replaceUnfit(ctx context.Context) error {
	for {
		changed, s := k.changes.next(), k.current()
		select {
		case cause := <-s.copy.Unfit():
			if !k.replaceable() {
				return cause
			}
			if err := k.replace(s, cause); err != nil { // followQuorum opens the seat again
				k.cfg.Log.ErrorContext(ctx, "could not replace the damaged copy of the metadata; retrying", "err", err)
				k.changes.wake()
			}
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (k *seatKeeper) replace(old *seat, cause error) error {
	k.switching.Lock()
	defer k.switching.Unlock()
	if k.closed || k.current() != old {
		return nil
	}
	if err := old.close(); err != nil {
		k.cfg.Log.Warn("the damaged log was not closed cleanly", "err", err)
	}
	if err := k.quarantine(old.quorum, cause); err != nil {
		return fmt.Errorf("%w; its cause: %w", err, cause)
	}
	return k.sit(old.quorum)
}

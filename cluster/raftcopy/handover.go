package raftcopy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// ErrNoHeir is returned by HandOver if no other voter could lead.
var ErrNoHeir = errors.New("no other voter with a current copy answers")

// ErrUnfit is wrapped by the error of a transfer to a voter that would not keep the leadership.
var ErrUnfit = errors.New("the node must not lead")

// mostBehind is how many entries a member that keeps up may lack.
const mostBehind = 512

func keepsUp(theirs raftlink.Standing, ours uint64) bool {
	return theirs.LastIndex > 0 && theirs.LastIndex+mostBehind >= ours
}

// HandOver makes another voter the leader. With fit, it considers only those that are fit. Raft
// itself may choose an absent voter, and refuses all writes until it has given up on that one.
func (s *Seat) HandOver(ctx context.Context, fit func(nodeID string) bool) error {
	if s.Raft.State() != raft.Leader {
		return raft.ErrNotLeader
	}
	ours, others := s.Raft.LastIndex(), s.askVoters()
	err := ErrNoHeir
	for _, id := range slices.SortedFunc(maps.Keys(others), func(a, b string) int {
		return cmp.Or(cmp.Compare(others[b].LastIndex, others[a].LastIndex), cmp.Compare(a, b))
	}) {
		if !keepsUp(others[id], ours) || fit != nil && !fit(id) {
			continue
		}
		transfer := s.TransferTo(raft.ServerID(id), raftlink.Address(id, s.Addr(id)))
		err = raftlink.Wait(ctx, transfer, s.done)
		if err == nil || ctx.Err() != nil || s.Raft.State() != raft.Leader {
			break
		}
	}
	return err
}

// TransferTo returns a future that transfers the leadership when the caller waits for it. The queue
// is emptied first, because a slow disk would use up the time that Raft allows for a transfer.
func (s *Seat) TransferTo(id raft.ServerID, addr raft.ServerAddress) raft.Future {
	return futureFunc(func() error {
		s.overlapped.transfers.Add(1)
		defer s.overlapped.transfers.Add(-1)
		if err := s.overlapped.flush(); err != nil {
			return err
		}
		return raftlink.Wait(context.Background(), s.Raft.LeadershipTransferToServer(id, addr), s.done)
	})
}

type futureFunc func() error

func (f futureFunc) Error() error { return f() }

// StepDownIf gives up the leadership if the links to a majority of the voters are faulty.
func (s *Seat) StepDownIf(faulty func(nodeID string) bool) { s.transport.StepDownIf(faulty) }

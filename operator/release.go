package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// releaseLook is how often a node looks whether it has a copy that it should delete.
	releaseLook = 10 * time.Second
	// releaseAfter is how long such a copy stays at least, and releaseRest the longest usual time
	// between two attempts to delete it.
	releaseAfter = 30 * time.Second
	releaseRest  = 5 * time.Minute
	// keptTooLong is the time after which such a copy is a problem.
	keptTooLong = 10 * time.Minute
)

// DataCopy is this node's copy of the keys or the databases.
type DataCopy interface {
	Copy
	// FillHistory gets the parts of the history that only other voters have.
	FillHistory(context.Context) error
	// Leftover reports whether the node has a copy although it should have none, and returns an error
	// if that copy must stay.
	Leftover() (bool, error)
	// Release deletes the copy, unless it has changed since it was described.
	Release(was *pb.DataCopy) error
}

// KeptBecause returns why this former voter has failed to delete its copy for minutes, or "".
func (s *Service) KeptBecause() string {
	why, _ := s.kept.Load().(string)
	return why
}

// keepReleasing deletes this node's data once it has lost its vote, and the voters have everything.
func (s *Service) keepReleasing(ctx context.Context) {
	var since, next time.Time
	for retry.Pause(ctx, releaseLook) {
		has, err := s.leftover()
		if !has || since.IsZero() {
			since, next = time.Now(), time.Now().Add(releaseAfter)
			s.kept.Store("")
		}
		began := time.Now()
		if began.Before(next) {
			continue
		}
		if err == nil {
			err = s.release(ctx)
		}
		if err == nil {
			s.cfg.Log.InfoContext(ctx, "deleted this node's copy of the data, because it has no vote and the voters have everything")
			continue
		}
		s.cfg.Log.DebugContext(ctx, "this node keeps its copy of the data; checking again later", "err", err)
		next = time.Now().Add(max(time.Since(began), min(time.Since(since)/4, releaseRest)))
		if time.Since(since) > keptTooLong {
			s.kept.Store(err.Error())
		}
	}
}

func (s *Service) leftover() (bool, error) {
	keys, keysErr := s.cfg.Keys.Leftover()
	databases, databasesErr := s.cfg.Databases.Leftover()
	if keys || databases {
		return true, cmp.Or(keysErr, databasesErr)
	}
	return s.cfg.Blobs.Leftover()
}

// release deletes the contents of blobs, the keys and the databases. After a crash, the next
// attempt asks the voters again before it deletes the rest.
func (s *Service) release(ctx context.Context) error {
	keys, databases, own := s.cfg.Keys.Copy(), s.cfg.Databases.Copy(), s.state()
	if err := s.askToConfirm(ctx, own, false); err != nil {
		return err
	}
	err := s.cfg.Blobs.Release(ctx, func() error {
		if err := s.askToConfirm(ctx, own, true); err != nil {
			return err
		}
		return s.askToConfirm(ctx, own, false) // a voter may have failed while another one was reading
	})
	if err != nil {
		return err
	}
	return errors.Join(s.cfg.Keys.Release(keys), s.cfg.Databases.Release(databases))
}

// askToConfirm returns an error unless the voters and the standby have all that this node has.
func (s *Service) askToConfirm(ctx context.Context, own *pb.RaftState, read bool) error {
	holders, err := s.holdersOfLeader(ctx)
	if err != nil {
		return err
	}
	confirmed := make([]*pb.RaftState, len(holders))
	asked, ctx := errgroup.WithContext(ctx)
	for n, m := range holders {
		asked.Go(func() (err error) {
			if confirmed[n], err = s.confirmOn(ctx, m, read); err != nil {
				return fmt.Errorf("node %s has not confirmed its copy: %w", m.Name, err)
			}
			return nil
		})
	}
	if err := asked.Wait(); err != nil {
		return err
	}
	return checkRelease(own, confirmed, s.cluster.WantedVoters())
}

func (s *Service) confirmOn(ctx context.Context, m cluster.Member, read bool) (*pb.RaftState, error) {
	if m.State != "alive" {
		return nil, errors.New("it " + isDead)
	}
	resp, err := s.client(m.NodeID, m.RPCAddr).ConfirmCopies(ctx, &pb.ConfirmCopiesRequest{Read: read})
	if err != nil {
		return nil, errors.New(rpc.FromError(err).Message)
	}
	return resp.GetState(), nil
}

// checkRelease returns an error unless a node may delete its copies, given the states of the nodes
// that have confirmed theirs. Each of these must name exactly the same nodes as the members of each
// group. So neither an outdated leader nor a group in the middle of a change is enough.
func checkRelease(own *pb.RaftState, confirmed []*pb.RaftState, wantedVoters int) error {
	all, ids := states{}, []string(nil)
	for _, st := range confirmed {
		all[st.GetNodeId()], ids = st, append(ids, st.GetNodeId())
	}
	slices.Sort(ids)
	switch wanted := max(wantedVoters, 2); { // a single voter has a standby
	case all[own.GetNodeId()] != nil:
		return errors.New("it has been chosen again")
	case len(all) < wanted:
		return fmt.Errorf("only %d of %d other nodes have the data; add a host", len(all), wanted)
	}
	for _, ours := range own.GetCopies() {
		g := group{ours.GetGroup(), raftlink.Founding{Generation: ours.GetGeneration(), Founder: ours.GetFounderId()}}
		for _, st := range confirmed {
			theirs := all.copyOf(st.GetNodeId(), g)
			members := slices.Sorted(slices.Values(slices.Concat(theirs.GetVoterIds(), theirs.GetStandbyIds())))
			switch {
			case theirs == nil:
				return fmt.Errorf("node %s belongs to another founding of the %s", st.GetNodeName(), g.Name)
			case !slices.Equal(members, ids) || len(theirs.GetVoterIds()) < wantedVoters || all[theirs.GetLeaderId()] == nil:
				return fmt.Errorf("the voters of the %s are changing", g.Name)
			case theirs.GetAbstains() || len(theirs.GetDamage()) > 0 || theirs.GetLastIndex() < ours.GetCommittedIndex():
				return fmt.Errorf("node %s lacks a part of the %s; run `wasmatrix operator verify`", st.GetNodeName(), g.Name)
			}
		}
	}
	return nil
}

// ConfirmCopies implements the RPC.
func (s *Service) ConfirmCopies(ctx context.Context, req *pb.ConfirmCopiesRequest) (*pb.ConfirmCopiesResponse, error) {
	for _, g := range s.groups()[1:] {
		if err := s.confirmGroup(ctx, g.Name, req.GetRead()); err != nil {
			return nil, refuse("check the %s: %s", g.Name, err.Error())
		}
	}
	return &pb.ConfirmCopiesResponse{State: s.state()}, nil
}

// confirmGroup checks this node's copy of the databases, or of the keys with the contents of blobs.
func (s *Service) confirmGroup(ctx context.Context, name string, read bool) error {
	c := s.cfg.Databases
	if name == raftcopy.Keys {
		c = s.cfg.Keys
	}
	if err := c.Ready(ctx); err != nil && !errors.Is(err, raftcopy.ErrNoVote) { // a standby has none
		return err
	}
	err := c.FillHistory(ctx)
	if err == nil && read {
		err = unhealed(c.Verify(ctx, damage.Background))
	}
	switch {
	case err != nil || name != raftcopy.Keys:
		return err
	case read:
		return unhealed(s.cfg.Blobs.Verify(ctx, damage.Background))
	}
	if caller, _ := rpc.CallerOf(ctx); caller.Node != nil {
		return s.cfg.Blobs.Complete(ctx, caller.Node.ID)
	}
	return s.cfg.Blobs.Complete(ctx)
}

// unhealed returns an error unless a search for damage has left none. Viewers may see the error, so
// it names no blob.
func unhealed(found []damage.Finding, err error) error {
	if slices.ContainsFunc(found, func(f damage.Finding) bool { return f.State != damage.Healed }) {
		return errors.New("a part is damaged or missing; run `wasmatrix operator verify`")
	}
	return err
}

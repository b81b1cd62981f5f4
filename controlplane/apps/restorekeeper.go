package apps

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// restoreKeeper is the [restorer.Leader].
type restoreKeeper struct {
	services *Services
	term     *leadership.Term
	rollouts *rollouts

	heard sync.Map // the ids of uploads whose callers have called
}

// run carries out the restores in the metadata while this node leads, and deletes old results.
func (k *restoreKeeper) run() {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, begun := k.term.Ctx, map[string]bool{}
	for k.rollouts.recovery.WaitRecovered(ctx) == nil {
		changed := k.term.FSM.Changed()
		for _, r := range k.term.FSM.AppRestores() {
			switch key := r.GetApp() + " " + r.GetRestoreId(); {
			case restorer.InProgress(r) && !begun[key]:
				begun[key] = true
				work.Go(func() {
					defer k.heard.Delete(r.GetRestoreId())
					restorer.Run(ctx, k, r.GetApp(), r.GetRestoreId(), k.term.Log.With("name", r.GetApp()))
				})
			case !restorer.InProgress(r) && time.Since(r.GetEndedAt().AsTime()) > keepUpdates:
				delete(begun, key)
				_ = k.term.Cluster.Apply(ctx, raftfsm.DropAppRestore(r)) // tried again with the next change
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (k *restoreKeeper) Find(app, id string) (*pb.Restore, release.History, <-chan struct{}) {
	changed := k.term.FSM.Changed()
	return k.services.findRestore(app, id), k.services.apps.History(app), changed
}

func (k *restoreKeeper) Swap(old, next *pb.Restore) error {
	return k.rollouts.exclusively(k.term.Ctx, func() error {
		if !proto.Equal(old, k.services.findRestore(old.GetApp(), old.GetRestoreId())) {
			return restorer.ErrChanged
		}
		return k.put(next)
	})
}

// put tries once to store a restore.
func (k *restoreKeeper) put(r *pb.Restore) error {
	cmd, err := raftfsm.PutAppRestore(r)
	if err == nil {
		err = k.term.Cluster.Apply(k.term.Ctx, cmd)
	}
	if err == nil && !restorer.InProgress(r) && r.GetFailure() != nil {
		k.term.Log.Warn("a restore or a clone failed", "name", r.GetApp(), "err", r.GetFailure().GetMessage())
	}
	return err
}

func (k *restoreKeeper) Release(next *pb.Release, with uint32) error {
	ro := k.rollouts
	if !ro.MayDecide() {
		return k.term.Ctx.Err()
	}
	return ro.exclusively(k.term.Ctx, func() error {
		h := ro.apps.History(next.GetApp())
		if h.Find(next.GetReleaseId()) != nil {
			return nil
		}
		if busy := ro.apps.occupied(h, next); busy != "" {
			return errors.New(busy)
		}
		h.Repeat(next, ro.apps.Records, ro.notary.Proven, false)
		if earlier, err := h.Target(with); with != 0 && err == nil {
			release.ResumeWith(next, earlier)
			h.AddSetUps(next)
			staged, _, err := ro.apps.secretsFor(h, next, nil)
			if err != nil {
				return err
			}
			return ro.putWithSecrets(next, staged)
		} else if with != 0 { // a leader of version 0.4 keeps fewer releases
			next.State, next.EndedAt = pb.UpdateState_UPDATE_STATE_FAILED, next.GetStartedAt()
			next.Failure = &pb.StartFailure{ErrorCode: string(rpc.InvalidRequest), Message: err.Error()}
		} else {
			h.AddSetUps(next)
		}
		return ro.put(next)
	})
}

func (k *restoreKeeper) Change(app string) *restorer.Change { return k.services.dataChange(app) }

func (k *restoreKeeper) Adapt(ctx context.Context, r *pb.Restore, providerID, database string) error {
	return k.services.cfg.AdaptClone(ctx, k.services.dataClient(), r, providerID, database)
}

func (k *restoreKeeper) Heard(id string) bool {
	_, heard := k.heard.LoadAndDelete(id)
	return heard
}

func (k *restoreKeeper) FenceAll(ctx context.Context) error {
	var calls errgroup.Group
	for _, m := range k.term.Cluster.Members() {
		if view.Reachable(m) {
			calls.Go(func() error {
				node := pb.NewDataServiceClient(k.term.Peers.Conn(m.NodeID, m.RPCAddr))
				_, err := node.ListDatabases(ctx, &pb.ListDatabasesRequest{Limit: 1})
				return err
			})
		}
	}
	return calls.Wait()
}

func (k *restoreKeeper) Now() time.Time { return k.services.cfg.HistoryTime() }

// dataClient reaches the leaders of the data through this node, with its rights.
func (s *Services) dataClient() pb.DataServiceClient {
	return pb.NewDataServiceClient(s.Peers.Conn(s.SelfID, s.cfg.RPCAddr))
}

// dataChange returns the change that deletes the data of an app.
func (s *Services) dataChange(app string) *restorer.Change {
	c := &restorer.Change{Data: s.dataClient(), App: app}
	for _, newest := range s.FSM.NewestReleases() {
		c.Apps = append(c.Apps, (&appService{services: s}).brief(newest))
	}
	return c
}

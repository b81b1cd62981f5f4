package apps

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// storeNamesPatience is how long the removal of an app waits for the replicated keys.
const storeNamesPatience = time.Minute

// keepStoreNames stores the record of an app's data before its releases are deleted. Removing an
// app is a way out of a full disk, so a failure doesn't stop that.
func (r *releaseRollout) keepStoreNames(h release.History) {
	req := &pb.SetStoreNamesRequest{App: r.release.GetApp(), Stores: storenames.Of(h)}
	if slices.ContainsFunc(h, mayLeaveData) {
		req.Stores = storenames.WithProject(req.GetStores(), h)
	}
	if len(req.GetStores()) == 0 || r.fsm.Preview(req.GetApp()) != nil {
		return
	}
	if _, err := rpc.Ask(r.term.Ctx, storeNamesPatience, r.data().SetStoreNames, req); err != nil && r.term.Ctx.Err() == nil {
		r.log.Warn("could not keep the record of a removed app's data", "err", fmt.Errorf("%w; it was %q", err, req.GetStores()))
	}
}

// mayLeaveData reports whether a release can have data or secrets that outlast its app.
func mayLeaveData(r *pb.Release) bool {
	return slices.ContainsFunc(fact.SpecsOf(r.GetComponents()), func(s *pb.InstanceSpec) bool {
		return len(s.GetGrants()) > 0 || len(fact.SecretsOf(s)) > 0 || s.GetVolume() != "" || s.GetQueue() != ""
	})
}

// CopyStoreNames implements [restorer.Leader]. A preview gets the names with each deploy.
func (k *restoreKeeper) CopyStoreNames(ctx context.Context, r *pb.Restore) error {
	if k.term.FSM.Preview(r.GetApp()) != nil {
		return nil
	}
	data, h := k.services.dataClient(), k.services.apps.History(r.GetSource())
	record := storenames.WithProject(storenames.At(h, r.GetAt().AsTime()), h)
	if len(record) == 0 && h.Current() == nil {
		kept, err := data.GetStoreNames(ctx, &pb.GetStoreNamesRequest{App: r.GetSource()})
		if err != nil {
			return err
		}
		record = kept.GetStores()
	}
	req := &pb.SetStoreNamesRequest{App: r.GetApp(), Stores: storenames.Renamed(record, r.GetSource(), r.GetApp())}
	_, err := rpc.Ask(ctx, storeNamesPatience, data.SetStoreNames, req) // the group of the keys may be founded for it
	return err
}

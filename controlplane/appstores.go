package controlplane

import (
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// storeNamesPatience is how long the removal of a Worker waits for the replicated keys.
const storeNamesPatience = time.Minute

// keepStoreNames stores the names of a Worker's stores before its releases are deleted. Removing an
// app is a way out of a full disk, so a failure doesn't stop that.
func (r *releaseRollout) keepStoreNames(h release.History) {
	req := &pb.SetStoreNamesRequest{App: r.release.GetApp(), Stores: storenames.Of(h)}
	if len(req.GetStores()) == 0 || r.fsm.Preview(req.GetApp()) != nil {
		return
	}
	if _, err := rpc.Ask(r.term.ctx, storeNamesPatience, r.data().SetStoreNames, req); err != nil && r.term.ctx.Err() == nil {
		r.log.Warn("could not keep the names of a removed Worker's stores", "err", fmt.Errorf("%w; they were %q", err, req.GetStores()))
	}
}

// CopyStoreNames implements [restorer.Leader]. A preview gets the names with each deploy.
func (k *restoreKeeper) CopyStoreNames(ctx context.Context, r *pb.Restore) error {
	if k.term.fsm.Preview(r.GetApp()) != nil {
		return nil
	}
	data, h := k.server.dataClient(), k.server.apps.history(r.GetSource())
	record := storenames.At(h, r.GetAt().AsTime())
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

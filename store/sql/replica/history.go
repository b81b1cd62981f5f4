package replica

import (
	"context"
	"os"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

func (k key) inHistory() history.Key { return history.Key{Provider: k.provider, Name: k.name} }

// openHistory opens the history for the entries after the current manifest.
func (f *fsm) openHistory() {
	since := time.Now()
	if info, err := os.Stat(f.snapshots.path); err == nil { // it was written after all entries that it has
		since = info.ModTime()
	}
	f.history.Store(history.Open(f.past, f.applied.Load(), since))
}

// History returns this node's history, or nil if it has no copy of the databases.
func (g *Group) History() *history.Log {
	if s := g.Current(); s != nil {
		return s.State.history.Load()
	}
	return nil
}

func (g *Group) keeper(s *seat) history.Keeper {
	return history.Keeper{
		Log: s.State.history.Load, Holed: s.State.refill, TidyEvery: g.tidyEvery, Of: "the databases",
		Peers: func() ([]string, error) { return g.Others(s) },
		Fetch: func(ctx context.Context, peer string, hole history.Range) ([]byte, error) {
			response, err := g.askNode(ctx, peer, &pb.CopyRequest{Kind: pb.CopyRequest_KIND_HISTORY, After: hole.After, Index: hole.Last})
			return response.GetHistory(), err
		},
	}
}

func (f *fsm) exportHistory(request *pb.CopyRequest) *pb.CopyResponse {
	segment, err := f.history.Load().Export(history.Range{After: request.GetAfter(), Last: request.GetIndex()})
	if err != nil {
		return &pb.CopyResponse{Failure: err.Error()}
	}
	return &pb.CopyResponse{History: segment}
}

package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability/sql/history"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// tidyEvery is the time between two checks of the history's age and size. It is also the longest
	// time between attempts to fill holes while a replica doesn't answer.
	tidyEvery = 30 * time.Second
	// refillEvery is the time between attempts to fill holes that no replica could fill.
	refillEvery = time.Hour
)

func (k key) inHistory() history.Key { return history.Key{Provider: k.provider, Name: k.name} }

// openHistory opens the history for the entries after the current manifest.
func (f *fsm) openHistory() {
	since := time.Now()
	if info, err := os.Stat(f.snapshots.path); err == nil { // it was written after all entries that it has
		since = info.ModTime()
	}
	cfg := history.Config{Dir: filepath.Join(filepath.Dir(f.dir), "history"), Room: f.spare, Holed: f.refill.send, Log: f.log}
	f.history.Store(history.Open(cfg, f.applied.Load(), since))
}

// keepHistory deletes what is too old, and gets what is missing from the other replicas. It returns
// when ctx ends.
func (g *Group) keepHistory(ctx context.Context, s *seat) {
	tidy, refill := time.NewTicker(g.tidyEvery), time.NewTimer(refillEvery)
	defer tidy.Stop()
	defer refill.Stop()
	var tried []history.Range // the holes at the last attempt
	for pause := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case now := <-tidy.C:
			h := s.State.history.Load()
			if h.Tidy(now); slices.Equal(h.Holes(now), tried) { // they differ when a full disk has room again
				continue
			}
		case <-s.State.refill:
		case <-refill.C:
		}
		tried = s.State.history.Load().Holes(time.Now())
		pause = retry.Backoff{First: time.Second, Most: tidyEvery}.After(pause)
		if g.fillHoles(ctx, s) == nil {
			pause = 0
			refill.Reset(refillEvery)
		} else {
			refill.Reset(pause)
		}
	}
}

// fillHoles gets what the history lacks, the newest changes first. It returns an error if a hole
// remains about which a replica has not answered.
func (g *Group) fillHoles(ctx context.Context, s *seat) error {
	h, peers := s.State.history.Load(), g.peers(s)
	var silent error
	if !g.isMember(s) { // as just after a transfer
		silent = errors.New("this node doesn't know the other voters yet")
	}
	for progress := true; progress; {
		holes := h.Holes(time.Now())
		if len(holes) == 0 {
			return nil
		}
		progress = slices.ContainsFunc(holes, func(hole history.Range) bool {
			for _, peer := range slices.Clone(peers) {
				switch got, err := g.fetchHistory(ctx, s, peer, h, hole); {
				case err != nil:
					silent, peers = err, slices.DeleteFunc(peers, func(other raft.Server) bool { return other == peer })
				case got:
					return true
				}
			}
			return false
		})
	}
	return silent
}

// fetchHistory asks a replica for a segment in a hole, and reports whether the hole has changed.
func (g *Group) fetchHistory(ctx context.Context, s *seat, peer raft.Server, h *history.Log, hole history.Range) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request, err := proto.Marshal(&pb.CopyRequest{Kind: pb.CopyRequest_KIND_HISTORY, After: hole.After, Index: hole.Last})
	if err != nil {
		return false, err
	}
	response, err := g.ask(ctx, s, peer, request)
	if err != nil || len(response.GetHistory()) == 0 {
		return false, err
	}
	err = h.Import(response.GetHistory())
	return !slices.Contains(h.Holes(time.Now()), hole), err
}

func (f *fsm) exportHistory(request *pb.CopyRequest) *pb.CopyResponse {
	segment, err := f.history.Load().Export(history.Range{After: request.GetAfter(), Last: request.GetIndex()})
	if err != nil {
		return &pb.CopyResponse{Failure: err.Error()}
	}
	return &pb.CopyResponse{History: segment}
}

// verifyHistory reads the history, and replaces damaged segments. It returns an error if it can't.
func (g *Group) verifyHistory(ctx context.Context, s *seat, pace damage.Pace) error {
	h := s.State.history.Load()
	damaged, err := h.Verify(func(bytes int) error { return pace.Read(ctx, bytes) })
	if len(damaged) == 0 {
		return err
	}
	silent := g.fillHoles(ctx, s)
	for _, hole := range h.Holes(time.Now()) {
		if slices.ContainsFunc(damaged, func(r history.Range) bool { return r.After < hole.Last && hole.After < r.Last }) {
			return errors.Join(err, silent, fmt.Errorf("a part of the history of the databases was damaged, "+
				"and no other voter has sent it; this node can restore them only to times from %s on",
				moment(h.Reach().Since(history.Key{}))))
		}
	}
	return err
}

package view

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// EndedSince returns the records that a node with an outdated journal must keep again: those of its
// instances that have ended. If they don't fit into one message, the oldest are left out.
func (k *Copies) EndedSince(nodeID string, journal *pb.JournalState) []*pb.Instance {
	if !journal.GetRecovered() || journal.GetVersion() >= k.ledger.JournalVersion(nodeID) {
		return nil
	}
	ended := slices.DeleteFunc(k.ledger.OnNode(nodeID), Live)
	slices.SortFunc(ended, func(a, b *pb.Instance) int { return b.GetFinishedAt().AsTime().Compare(a.GetFinishedAt().AsTime()) })
	k.usages.JoinAll(ended)
	return rpc.Parts(ended)[0]
}

// AskForLaterLife fetches the copy of a node from a voter that knows a later version of its journal
// than the node itself. The leader may know less: it may have restarted too, or be that node.
// sure is false if nobody knows the journal, but a live voter has not answered.
func (k *Copies) AskForLaterLife(ctx context.Context, nodeID string, version uint64) (sure bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*CallTimeout)
	defer cancel()
	voter, heard, all := k.latestJournal(ctx, nodeID)
	if ours := k.ledger.JournalVersion(nodeID); heard <= version || heard < ours {
		return all || heard > 0 || ours > 0, nil
	}
	_, err := k.pullCopiesWith(ctx, voter, []string{nodeID}, func(head *pb.ListCopiesResponse, silentFor time.Duration,
		all []*pb.Instance) {
		k.copying.Lock()
		defer k.copying.Unlock()
		k.ledger.JournalHeard(nodeID, &pb.JournalState{Version: heard}) // rejects new report streams
		k.reporters.Begin(nodeID)                                       // ends the open one
		k.reporters.End(nodeID)
		k.ledger.NodeListed(nodeID, PositionOf(head), k.ledger.Trusted(nodeID, PositionOf(head), all))
		k.reporters.Copied(nodeID, silentFor)
	})
	return true, err
}

// latestJournal returns the highest version of a node's journal that another voter knows, and the
// voter with the newest records: a version covers the changes of a second. It doesn't ask voters
// that are known to be away. all reports whether the live ones have answered.
func (k *Copies) latestJournal(ctx context.Context, nodeID string) (voter cluster.Member, version uint64, all bool) {
	all = true
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	var (
		asking sync.WaitGroup
		mu     sync.Mutex // guards seq and the results
		seq    uint64
	)
	for _, id := range k.cluster.Voters() {
		m, _ := k.nodes.LastKnown(id)
		// Gossip may need longer than an election to see a voter.
		if id == k.nodes.SelfID || id == nodeID || !Reachable(m) && time.Since(k.started) > UnseenWithin {
			continue
		}
		asking.Go(func() {
			seen, err := k.nodes.AskAbout(ctx, m, &pb.CheckNodeRequest{NodeId: nodeID})
			mu.Lock()
			defer mu.Unlock()
			all = all && (err == nil || !Reachable(m))
			if err == nil && cmp.Or(cmp.Compare(seen.GetJournalVersion(), version), cmp.Compare(seen.GetSeq(), seq)) > 0 {
				voter, version, seq = m, seen.GetJournalVersion(), seen.GetSeq()
			}
		})
	}
	asking.Wait()
	return voter, version, all
}

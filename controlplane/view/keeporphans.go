package view

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An orphan is an instance whose node was lost and that no other node has yet. No agent reports
// orphans; only the voters have them. So voters synchronize theirs with the leader's, and forget
// those that are lost for good after the same time as agents forget ended instances.
const (
	// orphansEvery is how often a voter compares its orphans with the leader's. Orphans that the
	// leader placed disappear anyway when their new node reports them. The comparison finds those
	// that were stopped and forgotten while this voter was down.
	orphansEvery = 10 * time.Second
	// outdatedAfter is how much older than another list of orphans a list must be not to count. Its
	// instances may have been stopped since, and their ends are only known for ledger.KeepLost.
	outdatedAfter = ledger.KeepLost / 2
)

// KeepOrphans synchronizes this node's orphans with the leader's, while this node is a voter.
// settled reports whether this node leads and has recovered.
func (k *Copies) KeepOrphans(ctx context.Context, settled func() bool) {
	doubted := map[string]struct{}{} // ids that were missing from the leader's last list
	for retry.Pause(ctx, orphansEvery) {
		k.ledger.ForgetLost(time.Now())
		if settled() {
			k.orphansAge.lower(0)
		}
		theirs, err := k.leadersOrphans(ctx)
		if err != nil {
			k.log.DebugContext(ctx, "the leader did not list the instances that no node has; retrying", "err", err)
		}
		if err != nil || !theirs.settled {
			clear(doubted)
			continue
		}
		doubted = k.ledger.LeaderListed(theirs.instances, doubted)
		k.orphansAge.lower(0)
	}
}

// leadersOrphans fetches the leader's orphans, and its newer copies of nodes that have left. The
// result is not settled if this node leads or is not a voter.
func (k *Copies) leadersOrphans(ctx context.Context) (OrphanList, error) {
	leader := k.cluster.Leadership()
	m, known := k.nodes.Member(leader.NodeID)
	if leader.Self || !known || !slices.Contains(k.cluster.Voters(), k.nodes.SelfID) {
		return OrphanList{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, CopiesTimeout)
	defer cancel()
	return k.Pull(ctx, m, k.LeftWithInstances())
}

// takeOrphans adds another voter's orphans to this node's. If one of the two voters was away for
// long, only the list of the other one counts. age is nil if the other voter doesn't know it.
func (k *Copies) takeOrphans(theirs []*pb.Instance, age *durationpb.Duration) {
	k.copying.Lock()
	defer k.copying.Unlock()
	if ours := k.orphansAge.get(); ours != nil && age != nil {
		switch older := ours.AsDuration() - age.AsDuration(); {
		case older < -outdatedAfter:
			return
		case older > outdatedAfter:
			k.ledger.LeaderListed(theirs, k.ledger.LeaderListed(theirs, nil))
			k.orphansAge.lower(age.AsDuration())
		}
	}
	k.ledger.VoterListed(theirs)
}

// orphansAge holds when this node last led, or compared its orphans with the leader's.
type orphansAge struct {
	mu       sync.Mutex // guards compared
	compared time.Time  // zero if it is unknown
}

// lower records that the orphans were up to date that long ago.
func (a *orphansAge) lower(age time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if at := time.Now().Add(-age); at.After(a.compared) {
		a.compared = at
	}
}

// get returns the age, or nil if it is unknown.
func (a *orphansAge) get() *durationpb.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.compared.IsZero() {
		return nil
	}
	return durationpb.New(time.Since(a.compared))
}

package operator

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// impairedLook is how often a leader checks its health and its links.
	impairedLook = time.Second
	// linkLooks is how many looks in a row must find a voter with better links. That voter may be
	// about to report the same fault. A score has waited for that already.
	linkLooks = 3
)

// impairedAgain is the delay between the transfers of a group, each of which holds up writes. A
// node that closes its port to whoever leads must not keep the leadership moving.
var impairedAgain = retry.Backoff{First: 3 * time.Second, Most: time.Hour}

// impairedWatch hands over the groups that this node leads, if its host is sick, or another voter
// has fewer faulty links.
type impairedWatch struct {
	nodeID  string
	copies  map[string]Copy // by group
	members func() []cluster.Member
	links   func(alive []string) linkwatch.Findings
	// cantConnect reports whether new connections to a live node fail.
	cantConnect func(nodeID string) bool
	log         *slog.Logger
}

// run watches each group by itself, since a transfer may wait for the disk.
func (w *impairedWatch) run(ctx context.Context) {
	var groups sync.WaitGroup
	for group, c := range w.copies {
		groups.Go(func() { w.watch(ctx, group, c) })
	}
	groups.Wait()
}

func (w *impairedWatch) watch(ctx context.Context, group string, c Copy) {
	var (
		looks     int // in a row that have found an heir
		transfers int // that have followed each other
		notBefore time.Time
	)
	for now := range wake.Every(ctx, impairedLook) {
		c.StepDownIf(w.cantConnect) // a transfer would need new connections
		heirs, sick, scored := w.heirs(c)
		if len(heirs) == 0 {
			looks = 0
			continue
		}
		looks++
		if !sick && (looks < linkLooks && !scored || now.Before(notBefore)) {
			continue
		}
		err := w.handOver(ctx, group, heirs)
		if errors.Is(err, raftcopy.ErrNoHeir) {
			continue
		}
		if now.Sub(notBefore) > impairedAgain.Most {
			transfers = 0
		}
		if !sick {
			notBefore, transfers = time.Now().Add(impairedAgain.Delay(transfers)), transfers+1
		}
		if err != nil && ctx.Err() == nil && c.LeadsIn() != 0 {
			w.log.WarnContext(ctx, "this node has a bad disk or link, but could not hand over its leadership; retrying",
				"group", "the "+group, "err", err)
		}
	}
}

// heirs returns the voters that are in better shape than this node, the best first, if this node
// leads a group. It also reports whether this node is sick, and whether the scores of both ends
// have found one of its links slow.
func (w *impairedWatch) heirs(c Copy) (_ []cluster.Member, sick, scored bool) {
	if c.LeadsIn() == 0 {
		return nil, false, false
	}
	members := slices.DeleteFunc(w.members(), func(m cluster.Member) bool { return m.State != "alive" })
	var alive, voters []string
	for _, m := range members {
		sick = sick || m.NodeID == w.nodeID && m.Sick()
		if m.Aside != nil { // its own fault explains those of its links
			continue
		}
		alive = append(alive, m.NodeID)
		if m.Voter {
			voters = append(voters, m.NodeID)
		}
	}
	found := w.links(alive)
	faults := found.FaultyLinks(alive, voters)
	members = slices.DeleteFunc(members, func(m cluster.Member) bool {
		return !m.Voter || m.Sick() || !sick && faults[m.NodeID] >= faults[w.nodeID]
	})
	slices.SortStableFunc(members, func(a, b cluster.Member) int { return faults[a.NodeID] - faults[b.NodeID] })
	return members, sick, len(found.MutuallySlow(w.nodeID)) > 0
}

// handOver gives a group to the first voter that may lead it.
func (w *impairedWatch) handOver(ctx context.Context, group string, heirs []cluster.Member) error {
	for _, heir := range heirs {
		err := w.copies[group].HandOver(ctx, heir.NodeID)
		if errors.Is(err, raftcopy.ErrUnfit) || errors.Is(err, raftcopy.ErrNoHeir) {
			continue
		}
		if err == nil {
			w.log.InfoContext(ctx, "this node has a bad disk or link, and has handed over its leadership",
				"group", "the "+group, "peer", heir.Name)
		}
		return err
	}
	return raftcopy.ErrNoHeir
}

// cantConnect reports whether handshakes with a live node fail: because its link loses large
// packets, or because this host's clock is so wrong that it may reject valid certificates.
func (s *Service) cantConnect(nodeID string) bool {
	m, _ := s.cluster.Member(nodeID)
	return m.State == "alive" && (s.cluster.MayRejectCertificates(s.cfg.NodeID) || s.cluster.Links().Fault(nodeID) != "")
}

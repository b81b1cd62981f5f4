package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// mostWatched limits the nodes without a vote that a voter probes at a time.
	mostWatched = 8
	// watchDeadFor is how long a dead node is probed. Its link may be about to return, and fail again.
	watchDeadFor = 30 * time.Second
)

// Host gives the scores what package cluster can't measure by itself.
type Host struct {
	Dial linkwatch.Dial
	// Usage returns what the node has used since its start.
	Usage func() Usage
	// LacksCopy reports whether the node has lost a copy of the keys or the databases, and doesn't
	// have the new one yet. It must not wait for the disk.
	LacksCopy func() bool
}

// scoreKeeper feeds the scores of package health, announces their findings, and tells the roster
// which nodes are set aside.
type scoreKeeper struct {
	cfg      Config
	news     chan struct{} // raised when there is something to announce
	metrics  *metrics
	roster   *roster
	seats    *seatKeeper
	overview *overview
	links    *linkwatch.Watch

	told  atomic.Pointer[pb.NodeHealth] // nil until run has begun
	aside atomic.Bool                   // this node is set aside

	// Only run uses these.
	load   loadMeter
	disk   health.Disk
	scores health.Links
	dead   map[string]bool // the ids of the nodes that were dead in the last tick
}

// KeepScores judges this node and the others until ctx ends. Without it, no node is set aside.
func (c *Cluster) KeepScores(ctx context.Context, host Host) error {
	c.scores.run(ctx, host, c.gossip.started)
	return nil
}

func (k *scoreKeeper) run(ctx context.Context, host Host, ticking time.Time) {
	var work sync.WaitGroup
	defer work.Wait()
	tick := newMetronome(ticking, k.cfg.timing().score)
	defer tick.stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if members, voters := k.roster.all(), k.overview.voters(); len(members) > 1 {
			doubted := k.links.Doubted()
			load := k.load.measure(tick.due, host.Usage, len(doubted) > 0)
			k.scoreDisk(load.diskBytes)
			k.scoreLinks(members, voters)
			k.links.ShareDistance(voters)
			k.announce(load, host.LacksCopy() || k.seats.guard.Abstains())
			for _, m := range k.decide(members, voters) {
				work.Go(func() { k.logVerdict(m) }) // the log may be on a disk that hangs
			}
			for _, m := range k.watched(members, voters, doubted) {
				work.Go(func() { k.links.Time(ctx, host.Dial, m.NodeID, m.RPCAddr) })
			}
		}
		tick.next()
	}
}

func (k *scoreKeeper) scoreDisk(bytes uint64) {
	took, failed := k.seats.disk.Measure()
	peers := k.links.ShareDisk(took)
	k.disk = k.disk.After(health.DiskWork{Took: took, Failed: failed, Bytes: bytes, Peers: peers})
	if failed || slices.Max(append(peers, took)) > health.Noticeable { // idle disks may have become slow, too
		k.seats.disk.Hurry()
	}
}

func (k *scoreKeeper) scoreLinks(members map[string]*member, voters []string) {
	timed, peers, wasDead := k.links.Timed(), map[string]health.Peer{}, k.dead
	k.dead = map[string]bool{}
	for id, m := range members {
		_, scored := k.scores[id]
		p, probed := timed[id]
		if m.Self || m.State == stateLeft || !contains(voters, k.cfg.NodeID) || !scored && !probed && !contains(voters, id) {
			continue
		}
		p.Voter, p.Dead = contains(voters, id), m.State == stateDead
		p.Answered = p.Answered || wasDead[id] && !p.Dead
		told := m.meta.GetHealth() // a node that hasn't told yet is starting, and so busy
		p.BusyCPU, p.BusyNetwork = told == nil || told.GetBusyCpu(), told == nil || told.GetBusyNetwork()
		p.Suspects = decodeID(told.GetSuspect()) == k.cfg.NodeID
		peers[id], k.dead[id] = p, p.Dead
	}
	k.scores = k.scores.After(peers)
	k.metrics.scored(k.disk, k.scores)
}

// watched returns the nodes that get a probe in this tick. If any does, so do all voters, for
// comparison.
func (k *scoreKeeper) watched(members map[string]*member, voters, doubted []string) (all []*member) {
	if len(voters) < 2 || !contains(voters, k.cfg.NodeID) {
		return nil
	}
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(k.scores)) {
		if k.scores[id].Troubled() {
			ids = append(ids, id)
		}
	}
	for _, id := range voters { // a verdict needs this node's word, too
		for _, f := range findingsOf(members[id]) {
			if f.Acute && !f.OfDisk() {
				ids = append(ids, f.NodeID)
			}
		}
	}
	add := func(id string) {
		m := members[id]
		if m != nil && !m.Self && !slices.Contains(all, m) &&
			(m.State == stateAlive || m.State == stateDead && time.Since(m.since) < watchDeadFor) {
			all = append(all, m)
		}
	}
	for _, id := range append(ids, doubted...) {
		if len(all) < mostWatched {
			add(id)
		}
	}
	for _, id := range voters {
		if len(all) > 0 {
			add(id)
		}
	}
	return all
}

func (k *scoreKeeper) announce(load load, lacksCopy bool) {
	findings := k.scores.Findings()
	if own, found := k.disk.Finding(k.cfg.NodeID); found {
		findings = slices.Insert(findings, 0, own)
	}
	now := &pb.NodeHealth{
		Findings: encodeFindings(findings), BusyCpu: load.busyCPU, BusyNetwork: load.busyNetwork, LacksCopy: lacksCopy,
		Suspect: encodeID(k.scores.Suspect()),
	}
	if !proto.Equal(k.told.Swap(now), now) {
		wake.Up(k.news)
	}
}

// decide returns the nodes that are newly set aside, or have returned.
func (k *scoreKeeper) decide(members map[string]*member, voters []string) []Member {
	var nodes []health.Node
	for id, m := range members {
		told := m.meta.GetHealth()
		if m.Self { // gossip may be late or forged
			told = k.told.Load()
		}
		if m.State != stateLeft || contains(voters, id) {
			nodes = append(nodes, health.Node{
				ID: id, Voter: contains(voters, id), Alive: m.State == stateAlive && !m.meta.GetLeaving(),
				LacksCopy: told.GetLacksCopy(), Stuck: m.BadDisk, Findings: decodeFindings(told),
			})
		}
	}
	for _, id := range voters {
		if members[id] == nil {
			nodes = append(nodes, health.Node{ID: id, Voter: true})
		}
	}
	verdicts := health.Decide(nodes)
	_, aside := verdicts[k.cfg.NodeID]
	k.aside.Store(aside)
	return k.roster.setAside(verdicts)
}

func (k *scoreKeeper) logVerdict(m Member) {
	if m.Aside == nil {
		k.cfg.Log.Info("a node is no longer set aside", "peer", m.Name)
		return
	}
	k.cfg.Log.Warn("a node is set aside, so other nodes take over its work", "peer", m.Name, "reason", m.Aside.String())
}

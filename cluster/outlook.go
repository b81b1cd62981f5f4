package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Outlook says why the leader doesn't change the voters.
type Outlook struct {
	Data int64 // bytes that a new voter needs
	// Awaited is the id of a missing voter that another node replaces after the time Wait, or "".
	Awaited string
	Wait    time.Duration
	// Lacking has the nodes that are needed but too small, by id, with the bytes that they lack.
	Lacking map[string]int64
}

// Outlook returns the outlook as of this node's last decision as the leader.
func (c *Cluster) Outlook() Outlook {
	if o := c.voters.outlook.Load(); o != nil {
		return *o
	}
	return Outlook{}
}

func outlookOf(v votersView, s sizes) *Outlook {
	o := &Outlook{Data: s.data, Awaited: v.awaited(), Lacking: map[string]int64{}}
	o.Wait = s.remaining(o.Awaited)
	for _, id := range v.tooSmall() {
		o.Lacking[id] = s.lacks(id)
	}
	return o
}

// WantedVoters returns [Config.Voters].
func (c *Cluster) WantedVoters() int { return c.voters.cfg.Voters }

// TooSmall reports whether this voter knows that a node can't hold the keys and databases.
func (c *Cluster) TooSmall(nodeID string) bool { return c.voters.sizes().lacksForGroups(nodeID) }

func (k *voterKeeper) sizes() sizes {
	if s := k.measured.Load(); s != nil {
		return *s
	}
	return sizes{}
}

// measure updates the sizes while this node has a copy. Only run calls it.
func (k *voterKeeper) measure() {
	// While this node stalls or is cut off, it can't tell which nodes are missing.
	passed := min(time.Since(k.measuredAt), k.cfg.timing().settle)
	if k.measuredAt = time.Now(); k.overview.leadership().NodeID == "" {
		passed = 0
	}
	voters, standbys := k.seats.configuredVoters(), k.seats.standbys()
	holders := slices.Concat(voters, standbys)
	if k.cfg.Size == nil || !contains(holders, k.cfg.NodeID) {
		k.measured.Store(nil)
		return
	}
	seen := map[string]sighting{}
	for _, id := range holders {
		seen[id] = sighting{Left: true}
	}
	members := k.roster.all()
	for id, m := range members {
		if left := m.meta.GetLeaving(); !m.AgentOnly {
			seen[id] = sighting{
				Voter: contains(voters, id), Left: left, Size: k.cfg.Size(id),
				Alive: m.Self || m.State == stateAlive && !left && !givesUpVote(m, members, voters),
			}
		}
	}
	if own := seen[k.cfg.NodeID]; own.Size == nil { // it is still listing its files
		own.Size = &pb.CopySize{Counting: true, Held: math.MaxInt64}
		seen[k.cfg.NodeID] = own
	}
	next := k.sizes().after(passed, seen)
	k.measured.Store(&next)
}

// addSizes completes a view. No voter is awaited while another one is about to stop, or after its
// host has returned with a new disk.
func (k *voterKeeper) addSizes(v votersView, members map[string]*member) {
	s := k.sizes()
	stopping := slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return n.Voter && n.Alive && members[n.ID].meta.GetStopping() })
	for i, n := range v.Nodes {
		if n = s.describe(n); n.Awaited && !n.Alive {
			n.Awaited = !stopping && !k.hasSuccessor(n.ID, members)
		}
		v.Nodes[i] = n
	}
}

// hasSuccessor reports whether another live node has the name of a node.
func (k *voterKeeper) hasSuccessor(nodeID string, members map[string]*member) bool {
	registered, _ := k.fsm.Node(nodeID)
	name := registered.GetName()
	if m := members[nodeID]; m != nil {
		name = m.Name
	}
	for id, m := range members {
		if id != nodeID && m.Name == name && m.State == stateAlive {
			return true
		}
	}
	return false
}

// heirs returns the other live nodes that have a copy, or room for one.
func (k *voterKeeper) heirs() []string {
	s, holders := k.sizes(), slices.Concat(k.seats.configuredVoters(), k.seats.standbys())
	return slices.DeleteFunc(k.overview.heirs(), func(id string) bool { return s.lacks(id) > 0 && !contains(holders, id) })
}

// CheckSuccessor returns an error if the nodes that could take a node's vote are all too small.
func (c *Cluster) CheckSuccessor(nodeID string) (err error) {
	s, voters := c.voters.sizes(), c.seats.configuredVoters()
	if !contains(voters, nodeID) {
		return nil
	}
	for _, id := range c.overview.heirs() {
		switch lacks := s.lacks(id); {
		case contains(voters, id):
		case lacks == 0:
			return nil
		default:
			err = fmt.Errorf("node %s needs %s more on its disk to hold the data", c.roster.get(id).Name, humanize.IBytes(uint64(lacks)))
		}
	}
	return err
}

// EndWait asks the leader to replace a missing voter now, because this voter is about to stop. It
// waits while that is possible, and reports whether the voters have changed. Call it just before
// Resign.
//
// Of two voters that stop together, the one with the lower id goes first, and is replaced. It
// hesitates, because the other one may have decided to go before it heard of this one.
func (c *Cluster) EndWait(ctx context.Context) (replaced bool, _ error) {
	k, before := c.voters, c.seats.configuredVoters()
	hasOthers := slices.ContainsFunc(c.overview.heirs(), func(id string) bool { return !contains(before, id) })
	if k.sizes().patience == 0 || !c.Votes() || !hasOthers {
		return false, nil
	}
	c.gossip.stopping.Store(true)
	untold := c.gossip.tell() // gossip goes on spreading it
	told := time.Now()
	goesFirst := func(id string) bool {
		m := c.roster.get(id)
		stops := m != nil && !m.Self && m.meta.GetStopping()
		return k.isMissing(id) || stops && (id < k.cfg.NodeID || time.Since(told) < announceTimeout)
	}
	for led := told; ; {
		voters := c.seats.configuredVoters()
		// The leader may have a newer report of a node's room than this voter.
		hopeless := len(voters)%2 == 1 && !k.hasSpare() && time.Since(told) > voteTimeout
		if hopeless || !slices.ContainsFunc(voters, goesFirst) {
			return !slices.Equal(voters, before), nil
		}
		if c.Leadership().NodeID != "" {
			led = time.Now()
		} else if time.Since(led) > voteTimeout {
			return false, errors.New("the cluster has no leader")
		}
		if !retry.Pause(ctx, 50*time.Millisecond) { // a follower's configuration changes without notice
			return false, fmt.Errorf("wait for another voter: %w", errors.Join(ctx.Err(), untold))
		}
	}
}

// isMissing reports whether another node takes no part in Raft, or is leaving.
func (k *voterKeeper) isMissing(nodeID string) bool {
	return nodeID != k.cfg.NodeID && (!contains(k.overview.heirs(), nodeID) || k.roster.get(nodeID).BadDisk)
}

// hasSpare reports whether a node without a vote could take one.
func (k *voterKeeper) hasSpare() bool {
	voters := k.seats.configuredVoters()
	return slices.ContainsFunc(k.heirs(), func(id string) bool {
		return !contains(voters, id) && !k.isMissing(id) && k.roster.get(id).Aside == nil
	})
}

// givesUpVote reports whether a live node counts as missing. A voter that is set aside still
// replicates, so it keeps its vote unless enough other nodes are well.
func givesUpVote(m *member, members map[string]*member, voters []string) bool {
	if m.BadDisk || m.Aside == nil || !contains(voters, m.NodeID) {
		return m.Sick()
	}
	well := 0
	for _, other := range members {
		if other.State == stateAlive && !other.AgentOnly && !other.meta.GetLeaving() && !other.BadDisk && other.Aside == nil {
			well++
		}
	}
	return well >= (len(voters)-1)|1 // while a voter is being replaced, there is one too many
}

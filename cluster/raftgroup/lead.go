package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// keepLeadership reacts to changes of leadership: it prepares a new leader, adjusts Raft's timeouts
// and wakes waiting callers.
func (g *Group[S]) keepLeadership(ctx context.Context) {
	seen := make(chan raft.Observation, 16)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	var watched *raft.Raft
	defer func() {
		if watched != nil {
			watched.DeregisterObserver(observer)
		}
	}()
	for {
		changed := g.Changed()
		s := g.Current()
		var look <-chan time.Time
		if s != nil {
			if s.Raft != watched {
				if watched != nil {
					watched.DeregisterObserver(observer)
				}
				s.Raft.RegisterObserver(observer)
				watched = s.Raft
			}
			s.copy.KeepPace()
			g.makeReady(ctx, s)
			look = time.After(g.timing.look) // observations are dropped when the channel is full
		}
		g.tellLeader()
		select {
		case <-seen:
		case <-look:
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// makeReady waits until a new leader has applied all earlier writes, and the lease of the old one
// has ended. Half as long again allows for clocks of different rates.
func (g *Group[S]) makeReady(ctx context.Context, s *Seat[S]) {
	term := s.Raft.CurrentTerm()
	if !s.copy.Leads() || s.ready.Load() == term {
		return
	}
	leaseEnded := time.After(g.kind.Lease * 3 / 2)
	err := s.Wait(ctx, s.Raft.Barrier(EnqueueTimeout))
	<-leaseEnded
	switch {
	case err != nil:
		g.cfg.Log.DebugContext(ctx, "the new leader is not ready yet", "err", err) // retried while it leads
	case s.Raft.CurrentTerm() == term:
		s.ready.Store(term)
	}
}

// tellLeader wakes callers that wait on Changed if the leader has changed.
func (g *Group[S]) tellLeader() {
	id, self := g.Leader()
	now := leadership{nodeID: id, self: self}
	g.mu.Lock()
	news := now != g.leader
	g.leader = now
	g.mu.Unlock()
	if news {
		g.look()
	}
}

// keepMembers changes the group as planMembers decides, and does its upkeep, while this node
// leads.
func (g *Group[S]) keepMembers(ctx context.Context) {
	for {
		changed := g.Changed()
		var look <-chan time.Time
		if s := g.Current(); s != nil && s.Leads() {
			look = time.After(g.timing.look)
			if g.kind.Upkeep != nil && g.kind.Upkeep(ctx, s) {
				continue
			}
			if g.Gathered(s) != nil { // writes wait for the second voter
				look = time.After(g.timing.look / 10)
			}
			view := g.membersView(s)
			if slices.ContainsFunc(view, func(m memberView) bool { return m.Member && m.Answers && !m.UpToDate }) {
				look = time.After(g.timing.look / 10) // the next step waits for that member
			}
			step := planMembers(view)
			s.copy.MakeWay(step.MakeWay)
			switch err := g.takeStep(ctx, s, step); {
			case err == nil && step != (change{}) && !step.MakeWay:
				continue
			case err != nil && !errors.Is(err, raft.ErrNotLeader) && ctx.Err() == nil:
				g.cfg.Log.WarnContext(ctx, "could not change the members of the group; retrying",
					"step", fmt.Sprintf("%+v", step), "err", err)
			}
		}
		select {
		case <-look:
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// upToDate is the maximum number of missing entries for a node that counts as up to date.
const upToDate = 512

// membersView returns the input of planMembers, or nil if all members are as wanted. Only otherwise
// does it ask other nodes.
func (g *Group[S]) membersView(s *Seat[S]) []memberView {
	want := g.Wanted()
	current := raftlink.Founding{Generation: want.GetGeneration(), Founder: want.GetFounderId()} == s.Founding
	if !current || len(want.GetVoters()) == 0 {
		return nil
	}
	members := map[string]*memberView{}
	member := func(id string) *memberView {
		if members[id] == nil {
			members[id] = &memberView{ID: id, Self: id == g.cfg.NodeID}
		}
		return members[id]
	}
	servers := s.Raft.GetConfiguration().Configuration().Servers
	for _, server := range servers {
		m := member(string(server.ID))
		m.Member, m.Voter = true, server.Suffrage == raft.Voter
	}
	for _, v := range want.GetVoters() {
		member(v.GetNodeId()).Wanted = true
	}
	for _, v := range want.GetStandbys() {
		member(v.GetNodeId()).Standby = true
	}
	settled := true
	for _, m := range members {
		settled = settled && m.Voter == m.Wanted && m.Member == (m.Wanted || m.Standby) && (m.Voter || !g.cfg.TooSmall(m.ID))
	}
	if settled {
		return nil
	}
	// Raft doesn't tell the index of its configuration. It is no later than the end of the log at the
	// moment when this node first saw that configuration.
	if !slices.Equal(servers, s.configured) || s.configuredIn != s.Raft.CurrentTerm() {
		s.configured, s.configuredIn, s.configuredBy = servers, s.Raft.CurrentTerm(), s.Raft.LastIndex()
	}
	var view []memberView
	for _, m := range members {
		if !m.Self {
			last := s.Raft.LastIndex()
			they, err := g.ask(s, keeper, m.ID)
			m.Answers, m.TooSmall = err == nil, g.cfg.TooSmall(m.ID)
			// A node without the newest configuration would refuse to vote for its voters.
			m.UpToDate = err == nil && they.LastIndex+upToDate >= last && they.LastIndex >= s.configuredBy
			if m.Answers {
				s.answered[m.ID] = time.Now()
			}
			// Older leaders of the metadata name no standby.
			unnamed := len(want.GetVoters()) == 1 && len(want.GetStandbys()) == 0
			m.Standby = m.Standby || unnamed && m.Member && time.Since(s.answered[m.ID]) < g.timing.standby
		}
		view = append(view, *m)
	}
	return view
}

func (g *Group[S]) takeStep(ctx context.Context, s *Seat[S], step change) error {
	addr := func(id string) raft.ServerAddress {
		return raftlink.RecordedAddr(s.Raft.GetConfiguration().Configuration().Servers, id, g.addrOf(id))
	}
	switch {
	case step.Add != "":
		g.cfg.Log.InfoContext(ctx, "adding a replica", "peer_id", step.Add)
		return s.Wait(ctx, s.Raft.AddNonvoter(raft.ServerID(step.Add), addr(step.Add), 0, EnqueueTimeout))
	case step.Promote != "":
		g.cfg.Log.InfoContext(ctx, "a replica has caught up and becomes a voter", "peer_id", step.Promote)
		return s.Wait(ctx, s.Raft.AddVoter(raft.ServerID(step.Promote), addr(step.Promote), 0, EnqueueTimeout))
	case step.Reserve != "":
		g.cfg.Log.InfoContext(ctx, "an absent replica becomes a voter, and gets the data when it returns", "peer_id", step.Reserve)
		return s.Wait(ctx, s.Raft.AddVoter(raft.ServerID(step.Reserve), addr(step.Reserve), 0, EnqueueTimeout))
	case step.Demote != "":
		g.cfg.Log.InfoContext(ctx, "a replica loses its vote, and keeps a copy while there is only one voter", "peer_id", step.Demote)
		return s.Wait(ctx, s.Raft.DemoteVoter(raft.ServerID(step.Demote), 0, EnqueueTimeout))
	case step.Remove != "":
		g.cfg.Log.InfoContext(ctx, "removing a replica", "peer_id", step.Remove)
		return s.Wait(ctx, s.Raft.RemoveServer(raft.ServerID(step.Remove), 0, EnqueueTimeout))
	}
	return nil
}

// keepLog takes a snapshot whenever the log has grown enough.
func (g *Group[S]) keepLog(ctx context.Context) {
	for {
		changed := g.Changed()
		var due <-chan uint64
		s := g.Current()
		if s != nil {
			due = s.State.Due()
		}
		select {
		case trailing := <-due:
			err := s.copy.Snapshot(ctx, trailing)
			if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && ctx.Err() == nil {
				g.cfg.Log.WarnContext(ctx, "could not take a snapshot of the group; its log keeps growing", "err", err)
			}
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

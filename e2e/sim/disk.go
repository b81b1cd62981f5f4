package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Damage at the end of a journal looks like a write that a crash has interrupted. So faults spare
// the last entry, and those that the agent has not numbered yet.
const (
	lastEntry     = 512 // bytes, at most
	numberedAfter = 1100 * time.Millisecond
)

// wipe kills a node. Its host returns later as a new node, with the same name and address.
func (n *nemesis) wipe(f chaos.Fault, victim *node) []*node {
	if !n.awaitReports(victim) {
		return nil
	}
	n.err = errors.Join(n.err, victim.kill())
	fresh := n.sim.spare(victim)
	n.after(f.Lasts, f, []*node{victim}, func() { n.err = errors.Join(n.err, fresh.start()) })
	return []*node{victim}
}

// awaitReports waits until the reports of a node have reached all voters that it can reach. It
// reports false if the node is down, or that takes too long.
//
// A late report would be a third fault. An acknowledged change is then known only to the node and
// to one voter, and the other two faults may strike these.
func (n *nemesis) awaitReports(victim *node) bool {
	if victim.life == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(victim.life.ctx, answerWithin)
	defer cancel()
	own := &agentList{}
	lags := func(other *node) bool {
		if other.life == nil || other == victim || !n.sim.net.joined(victim.addr, other.addr) || n.sim.net.isFrozen(other.addr) {
			return false
		}
		seen, err := other.life.control.CheckNode(ctx, &pb.CheckNodeRequest{NodeId: victim.id})
		return err != nil || own.refresh(victim.life) != nil || seen.GetBootId() != own.bootID || seen.GetSeq() != own.seq ||
			seen.GetJournalVersion() != victim.life.agent.JournalState().GetVersion()
	}
	for slices.ContainsFunc(n.sim.all, lags) {
		if sleep(ctx, pace) != nil {
			return false
		}
	}
	return true
}

// spare returns the node that takes over a host, and makes it the host's current one.
func (s *Sim) spare(old *node) *node {
	old.next = s.all[slices.IndexFunc(s.all, func(n *node) bool { return n.name == old.name && n.lives == 0 })]
	return old.next
}

// damage kills a node, and deletes, changes or cuts one of its files. The node reads them only when
// it starts again.
func (n *nemesis) damage(f chaos.Fault, victim *node) []*node {
	path, spare := filepath.Join(victim.dir, filepath.Base(string(f.Target))), 0
	if f.Target == chaos.Journal {
		if victim.life == nil {
			return nil
		}
		before := journalSize(victim)
		if sleep(victim.life.ctx, numberedAfter) != nil || !n.awaitReports(victim) {
			return nil
		}
		path, spare = filepath.Join(victim.dir, fmt.Sprint(victim.lives+1)), max(lastEntry, journalSize(victim)-before)
	}
	if n.kill(f, []*node{victim}) == nil {
		return nil
	}
	did, err := chaos.Damage(f, spare, path)
	if !errors.Is(err, os.ErrNotExist) {
		n.err = errors.Join(n.err, err)
	}
	n.sim.log.Info("nemesis", "did", did)
	return []*node{victim}
}

// journalSize returns the size of a running node's journal, or 0 if it has none yet.
func journalSize(n *node) int {
	info, err := os.Stat(filepath.Join(n.life.journal, "journal"))
	if err != nil {
		return 0
	}
	return int(info.Size())
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// current starts a cluster, and waits until all its voters have their copies and have recorded
// that.
func current(t *testing.T, n int) []*testNode {
	t.Helper()
	nodes := founded(t, n)
	for _, n := range nodes {
		waitReady(t, n)
	}
	return nodes
}

func waitReady(t *testing.T, n *testNode) {
	t.Helper()
	waitFor(t, n.cfg.NodeName+" to be ready", func() string {
		if err := n.Metadata().Ready(t.Context()); err != nil {
			return err.Error()
		}
		return ""
	})
}

func set(t *testing.T, nodes []*testNode, value string) {
	t.Helper()
	waitFor(t, "a write", func() string {
		if err := leaderOf(t, nodes).Apply(t.Context(), raftfsm.PutSetting("key", value)); err != nil {
			return err.Error()
		}
		return ""
	})
}

func waitValue(t *testing.T, want string, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		waitFor(t, n.cfg.NodeName+" to have "+want, func() string {
			if got := n.fsm.Setting("key"); got != want {
				return "it has " + got + "."
			}
			return ""
		})
	}
}

// bury writes more entries, so that the earlier ones are not on the last page of a leader's log.
// Each write copies that page. The barrier of a new leader once did so while a test damaged it.
func bury(t *testing.T, leader *testNode) {
	t.Helper()
	for range 6 {
		if err := leader.Apply(t.Context(), raftfsm.PutSetting("filler", strings.Repeat("x", os.Getpagesize()))); err != nil {
			t.Fatal(err)
		}
	}
}

// change overwrites all places at which a node's log has a text.
func change(t *testing.T, n *testNode, text string) {
	t.Helper()
	path := filepath.Join(n.cfg.DataDir, logFile)
	raw, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(raw, []byte(text)) {
		t.Fatalf("%s lacks %q: %v", path, text, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for at := range raw {
		if bytes.HasPrefix(raw[at:], []byte(text)) {
			if _, err := f.WriteAt([]byte("#"), int64(at)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestAnyTwoOfThreeContinueAfterAllHaveLeft(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	for i, n := range nodes {
		if i < 2 {
			set(t, nodes[i:], fmt.Sprint("value ", i))
		}
		if keepsVote, _ := n.Resign(t.Context()); !keepsVote { // the last one has nobody to hand over to
			t.Errorf("node %d has lost its vote", i)
		}
		n.kill()
	}
	back := []*testNode{start(t, nodes[0].cfg), start(t, nodes[1].cfg)}
	waitValue(t, "value 1", back...)
}

// Raft lets a node without a log vote for anybody. With that vote, the node that missed a write
// would lead, and overwrite the only copy of that write.
func TestVoterThatLostItsLogDoesNotElectAStaleLeader(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	stale, wiped, good := nodes[0], nodes[1], nodes[2]
	stale.kill()
	set(t, nodes[1:], "acknowledged")
	wiped.kill()
	good.kill()
	if err := os.Remove(filepath.Join(wiped.cfg.DataDir, logFile)); err != nil {
		t.Fatal(err)
	}
	stale, wiped = start(t, stale.cfg), start(t, wiped.cfg)
	waitFor(t, "the stale node to be refused", func() string {
		if stale.Leadership().Self {
			t.Fatal("the stale node leads")
		}
		if since := time.Since(stale.voters.opened); since < 6*stale.cfg.withDefaults().timing().Election {
			return "it has had " + since.String()
		}
		return ""
	})
	if err := wiped.Metadata().Ready(t.Context()); err == nil {
		t.Error("the node without a log is ready")
	}
	good = start(t, good.cfg)
	waitValue(t, "acknowledged", stale, wiped, good)
	waitReady(t, wiped)
	good.kill()
	set(t, []*testNode{stale, wiped}, "with its vote")
}

// Without TLS, the new node answers at the address of the old one.
func TestHostWithANewDiskDoesNotVoteForItsFormerNode(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	stale, wiped, good := nodes[0], nodes[1], nodes[2]
	stale.kill()
	set(t, nodes[1:], "acknowledged")
	wiped.kill()
	good.kill()
	fresh := config(t, wiped.cfg.NodeName, gossipAddr(stale.cfg))
	fresh.moveTo(wiped.cfg.Bind, wiped.cfg.GossipPort)
	stale, wiped = start(t, stale.cfg), start(t, fresh)
	waitFor(t, "the stale node to be refused", func() string {
		if stale.Leadership().Self {
			t.Fatal("the stale node leads")
		}
		if since := time.Since(stale.voters.opened); since < 6*stale.cfg.withDefaults().timing().Election {
			return "it has had " + since.String()
		}
		return ""
	})
	good = start(t, good.cfg)
	waitValue(t, "acknowledged", stale, wiped, good)
	waitReady(t, wiped)
}

func TestDamagedMetadataIsReplaced(t *testing.T) {
	t.Parallel()
	for _, running := range []bool{false, true} {
		t.Run(fmt.Sprint("running ", running), func(t *testing.T) {
			t.Parallel()
			nodes := current(t, 3)
			set(t, nodes, "a long value")
			waitValue(t, "a long value", nodes...)
			n := leaderOf(t, nodes)
			if running {
				bury(t, n)
				change(t, n, "a long value")
				if found, err := n.Metadata().Verify(t.Context(), damage.Now); err != nil || len(found) != 1 {
					t.Fatalf("found %v, %v", found, err)
				}
			} else {
				n.kill()
				change(t, n, "a long value")
				n = start(t, n.cfg)
			}
			waitReady(t, n)
			waitValue(t, "a long value", n)
			if found, err := n.Metadata().Verify(t.Context(), damage.Now); err != nil || len(found) > 0 {
				t.Errorf("afterwards: %v, %v", found, err)
			}
		})
	}
}

func TestSingleNodeRewritesItsDamagedLog(t *testing.T) {
	t.Parallel()
	n := current(t, 1)[0]
	set(t, []*testNode{n}, "a long value")
	bury(t, n)
	change(t, n, "a long value")
	if found, err := n.Metadata().Verify(t.Context(), damage.Now); err != nil || len(found) != 1 {
		t.Fatalf("found %v, %v", found, err)
	}
	waitFor(t, "the damage to go", func() string {
		if open := n.seats.guard.Damage.Open(); len(open) > 0 {
			return fmt.Sprint(open)
		}
		return ""
	})
	n.kill()
	waitValue(t, "a long value", start(t, n.cfg))
}

func TestRemovedVoterLeavesOneVoterAndAStandby(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	leader := leaderOf(t, nodes)
	gone, rest := without(nodes, leader)[0], without(nodes, leader)[1]
	gone.kill()
	if err := leader.Remove(t.Context(), gone.cfg.NodeID); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "one voter and a standby", func() string {
		voters, standbys := leader.seats.configuredVoters(), leader.Standbys()
		if len(voters) != 1 || len(standbys) != 1 || slices.Contains(standbys, gone.cfg.NodeID) {
			return fmt.Sprint(voters, standbys)
		}
		return ""
	})
	set(t, []*testNode{leader, rest}, "copied")
	waitValue(t, "copied", leader, rest)
}

// An operator removed a live voter before gossip had noticed the death of another one. The leader
// was left with the dead one.
func TestVoterStaysWhileTheOthersDoNotAnswer(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	leader := leaderOf(t, nodes)
	dead, live := without(nodes, leader)[0], without(nodes, leader)[1]
	dead.kill()
	if err := leader.Remove(t.Context(), live.cfg.NodeID); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "gossip to notice the death", func() string {
		if m, _ := leader.Member(dead.cfg.NodeID); m.State != stateDead {
			return m.State
		}
		return ""
	})
	set(t, []*testNode{leader, live}, "still works")
}

// A voter kept its newest entries beside a snapshot that it received, committed or not. As a
// leader, it would have sent them to others.
func TestReceivedSnapshotReplacesTheWholeLog(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	late := without(nodes, leaderOf(t, nodes))[0]
	others := without(nodes, late)
	late.kill()
	had := late.RaftState().LastIndex
	set(t, others, "one")
	set(t, others, "two")
	for _, n := range others {
		waitValue(t, "two", n)
		if err := n.seats.current().copy.Snapshot(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}
	late = start(t, again(t, late.cfg))
	set(t, others, "three")
	waitValue(t, "three", late)
	if first, err := late.seats.current().bolt.FirstIndex(); err != nil || first <= had {
		t.Errorf("its log begins with entry %d, and ended with %d: %v", first, had, err)
	}
}

// Each check of readiness once dialed the leader, and failed if the first packet was lost.
func TestReadinessKeepsItsConnectionToTheCurrentLeader(t *testing.T) {
	t.Parallel()
	nodes := current(t, 3)
	leader := leaderOf(t, nodes)
	others := without(nodes, leader)
	follower, heir := others[0], others[1]
	follower.stream.dialsFail.Store(true)
	waitReady(t, follower)

	follower.stream.dialsFail.Store(false)
	waitFor(t, "another leader", func() string {
		if now := leaderOf(t, nodes); now != heir {
			return fmt.Sprint("the handover returned ", now.Metadata().HandOverTo(t.Context(), heir.cfg.NodeID))
		}
		return ""
	})
	waitReady(t, follower)
}

func TestLeadershipGoesOnlyToANodeThatCanKeepIt(t *testing.T) {
	t.Parallel()
	heir := idle(t, "heir")
	n := idleLeader(t, heir)
	must(t, errors.Join(n.voters.takeStep(voterChange{Promote: heir.cfg.NodeID}), n.Barrier(t.Context())))
	for name, fault := range map[string]func(*member){
		"has left":       func(m *member) { m.State = stateLeft },
		"has a bad disk": func(m *member) { m.BadDisk = true },
		"is set aside":   func(m *member) { m.Aside = &health.Finding{} },
	} {
		n.sees(heir, fault)
		err := n.Metadata().HandOverTo(t.Context(), heir.cfg.NodeID)
		if !errors.Is(err, raftcopy.ErrUnfit) || !n.Leadership().Self {
			t.Fatalf("a handover to a node that %s returns %v", name, err)
		}
	}
	n.sees(heir, func(*member) {})
	must(t, n.Metadata().HandOverTo(t.Context(), heir.cfg.NodeID))
}

func TestLeavingLeaderPrefersAnHeirThatIsWell(t *testing.T) {
	t.Parallel()
	states := map[byte]func(*member){
		'.': func(*member) {},
		's': func(m *member) { m.Aside = &health.Finding{} },
		'd': func(m *member) { m.State = stateDead }, // but its Raft answers
		'l': func(m *member) { m.meta = &pb.GossipMeta{Leaving: true} },
	}
	for seen, want := range map[string]string{"s.": "b", ".s": "a", "ss": "ab", "ds": "b", "sd": "a", "ld": "b", "dl": "a"} {
		heirs := []*testNode{idle(t, "a"), idle(t, "b")}
		n := idleLeader(t, heirs...)
		for i, heir := range heirs {
			must(t, errors.Join(n.voters.takeStep(voterChange{Promote: heir.cfg.NodeID}), n.Barrier(t.Context())))
			n.sees(heir, states[seen[i]])
		}
		waitFor(t, "both heirs to have the log", func() string {
			if n.seats.raft().LastIndex() > min(heirs[0].seats.raft().LastIndex(), heirs[1].seats.raft().LastIndex()) {
				return "one is behind"
			}
			return ""
		})
		must(t, n.TransferLeadership(t.Context()))
		waitFor(t, "one of "+want+" to lead", func() string {
			for _, heir := range heirs {
				if heir.Leadership().Self && strings.Contains(want, heir.cfg.NodeName) {
					return ""
				}
			}
			return "none does"
		})
	}
}

func TestVerifyReadsTheWholeCopyOrFails(t *testing.T) {
	t.Parallel()
	n := idleLeader(t)
	must(t, errors.Join(n.founder.nameCluster(t.Context()), n.seats.current().copy.Snapshot(t.Context(), 0)))
	if _, err := n.Metadata().Verify(endedContext(t), damage.Now); err == nil {
		t.Error("an interrupted check succeeds")
	}
	must(t, os.RemoveAll(filepath.Join(n.cfg.DataDir, "snapshots")))
	if found, err := n.Metadata().Verify(t.Context(), damage.Now); err != nil || len(found) != 1 {
		t.Errorf("without the snapshot, it finds %v, %v", found, err)
	}
}

func TestOnlyCopyIsNeverReplaced(t *testing.T) {
	t.Parallel()
	n := idleLeader(t)
	n.Metadata().Differs(1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := n.seats.replaceUnfit(ctx); !damage.Is(err) || n.RaftState().LastIndex == 0 {
		t.Errorf("got %v, and the state %+v", err, n.RaftState())
	}
}

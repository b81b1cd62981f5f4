package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// silentRoster returns the roster of a node that doesn't run.
func silentRoster() *roster {
	return newRoster(Config{NodeID: "us", NodeName: "us"}.withDefaults(), newChanges(), &idKeeper{news: make(chan struct{}, 1)})
}

func idOf(name string) string { return uuid.NewSHA1(uuid.NameSpaceOID, []byte(name)).String() }

// hear passes gossip about a node to r.
func hear(t testing.TB, r *roster, state string, meta *pb.GossipMeta) {
	t.Helper()
	raw, err := proto.Marshal(meta)
	if err != nil {
		t.Fatal(err)
	}
	r.saw(&memberlist.Node{Name: idOf(meta.GetName()), Addr: net.IPv4(10, 0, 0, 7), Port: 7400, Meta: raw}, state)
}

func TestBurstOfMembersWakesLoopsAFewTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := silentRoster()
		wakes, stop, stopped := 0, make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for {
				select {
				case <-r.changes.next():
					wakes++
				case <-stop:
					return
				}
			}
		}()
		for n := range 1000 { // within a second
			hear(t, r, stateAlive, &pb.GossipMeta{Name: fmt.Sprint(n)})
			time.Sleep(time.Millisecond)
		}
		time.Sleep(burst)
		close(stop)
		<-stopped
		if wakes < 2 || wakes > 6 {
			t.Errorf("1,000 changes within a second woke a loop %d times", wakes)
		}
	})
}

func TestChangesOfLeaderAndVotersAreAnnouncedAtOnce(t *testing.T) {
	voter := &pb.GossipMeta{Name: "voter", Voter: true}
	for _, one := range []struct {
		what, state string
		meta        *pb.GossipMeta
	}{
		{"a new leader", stateAlive, &pb.GossipMeta{Name: "leader", Voter: true, LeaderId: idOf("leader"), LeaderTerm: 7}},
		{"a new quorum", stateAlive, &pb.GossipMeta{Name: "founder", QuorumGeneration: 2, QuorumFounder: idOf("founder")}},
		{"a dead voter", stateDead, voter},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := silentRoster()
			hear(t, r, stateAlive, voter)
			hear(t, r, stateAlive, &pb.GossipMeta{Name: "other"})
			changed := r.changes.next()
			hear(t, r, one.state, one.meta)
			select {
			case <-changed:
			default:
				t.Errorf("%s is announced later", one.what)
			}
			time.Sleep(burst) // the timer must have ended
		})
	}
}

func TestFewNodesDialAMissingOne(t *testing.T) {
	const nodes, rounds = 300, 30
	r := silentRoster()
	dials := func() (n int) {
		for range nodes * rounds {
			n += len((&joiner{roster: r}).turns([]string{"10.0.0.7:7400"}))
		}
		return n / rounds
	}
	if got := dials(); got != nodes {
		t.Errorf("%d of %d lone nodes dial a missing one", got, nodes)
	}
	for n := range nodes {
		r.members[fmt.Sprint(n)] = &member{Member: Member{State: stateAlive}}
	}
	if got := dials(); got < 1 || got > 2*dialers {
		t.Errorf("%d of %d nodes dial a missing one in each round, want about %d", got, nodes, dialers)
	}
}

// After a power cut, each node knows all others. If each asked all, the work would grow with the
// cube of their number.
func TestReturningNodeAsksOnlyOneOfTheNodesThatItKnows(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 5)
	voters := leaderOf(t, nodes).seats.configuredVoters()
	gone := nodes[slices.IndexFunc(nodes, func(n *testNode) bool { return !slices.Contains(voters, n.cfg.NodeID) })]
	waitFor(t, "a node without a vote to remember the others", func() string {
		if known := gone.joiner.peers.addresses(); len(known) < 4 {
			return fmt.Sprint(known)
		}
		return ""
	})
	gone.kill()
	var lines logLines
	cfg := gone.cfg
	cfg.Log = slog.New(&lines)
	waitSettled(t, append(without(nodes, gone), start(t, cfg)))
	if got := lines.with("Initiating push/pull sync"); got != 1 {
		t.Errorf("it exchanged the state of the cluster with %d nodes", got)
	}
	if got := lines.with("announcing"); got != 0 {
		t.Errorf("it announced itself %d times, although the others learned all when it joined", got)
	}
}

// The first node after a power cut knows many others that don't run yet.
func TestLoneNodeLogsOneLinePerRound(t *testing.T) {
	t.Parallel()
	cfg := config(t, "lone", "127.60.250.1:7400")
	known := map[string]string{}
	for n := range 100 {
		known[idOf(fmt.Sprint(n))] = fmt.Sprintf("127.60.250.%d:7400", n+2)
	}
	peers, err := openPeerFile(filepath.Join(cfg.DataDir, "peers.json"))
	if err == nil {
		err = peers.update(known, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	var lines logLines
	cfg.Log = slog.New(&lines)
	start(t, cfg)
	waitFor(t, "a second round", func() string {
		if n := lines.with("still unreachable"); n <= 101 {
			return fmt.Sprint(n)
		}
		return ""
	})
	warnings := lines.with("could not join; retrying")
	if rounds := lines.with("still unreachable") / 101; warnings < 1 || warnings > rounds {
		t.Errorf("it logged %d warnings in %d rounds", warnings, rounds)
	}
}

// logLines keeps the lines of a log.
type logLines struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (*logLines) Enabled(context.Context, slog.Level) bool { return true }
func (l *logLines) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l *logLines) WithGroup(string) slog.Handler          { return l }

func (l *logLines) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, r.Message)
	return nil
}

// with returns how many lines contain a text.
func (l *logLines) with(text string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

// Otherwise each election would make every node publish new metadata to all others.
func TestOnlyVotersAnnounceTheLeader(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 5)
	leader := leaderOf(t, nodes)
	for _, n := range nodes {
		votes, told := contains(leader.seats.configuredVoters(), n.cfg.NodeID), n.gossip.meta().GetLeaderId()
		if votes != (told == leader.cfg.NodeID) || !votes && told != "" {
			t.Errorf("%s (voter: %t) announces the leader %q", n.cfg.NodeName, votes, told)
		}
	}
}

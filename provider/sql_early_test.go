package provider

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// earlyGuest returns the session of a process with early commits, which has taken over its data.
func (s *site) earlyGuest(commits capability.Commits) sqlGuest {
	s.t.Helper()
	caller := capability.Caller{InstanceID: "0190a000-0000-7000-8000-000000000001", Name: "guest", Process: true}
	own := capability.NewSession(caller, caller.DiskGrants(), s, quiet{})
	defer own.Close()
	_, err := own.Run(s.t.Context(), capability.Connection{CapabilityID: "sql", Database: capability.VolumeOf(caller.Name)},
		capability.Statement{Text: "PRAGMA user_version = 1"})
	wantStatus(s.t, err, capability.OK)
	caller.Writer = 1
	grant := &pb.Grant{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read", "sql:write"}}
	session := capability.NewSession(caller, []*pb.Grant{grant}, s, quiet{})
	s.t.Cleanup(session.Close)
	session.Gate, session.CommitsEarly = capability.NewGate(s.t.Context()), true
	session.Gate.Commits = commits
	return sqlGuest{session, s.t}
}

// lostElsewhere stands for early commits in another database that are lost.
type lostElsewhere struct {
	last atomic.Uint64
	kill context.CancelFunc
}

func (l *lostElsewhere) Unstored() uint64 { return l.last.Load() }

func (l *lostElsewhere) AwaitStored(context.Context, uint64, bool) error {
	l.kill()
	return capability.Errorf(capability.Interrupted, "the commit is lost")
}

func TestStatementsWaitForEarlyCommitsOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	other := c.agent.sqlGuest()
	other.run("CREATE TABLE t(v)", capability.OK)
	leader, follower := c.leader()
	for _, s := range []*site{leader, follower, c.agent} {
		life, kill := context.WithCancel(t.Context())
		commits := &lostElsewhere{kill: func() {}}
		g := s.earlyGuest(commits)
		for range 200 { // a follower gets a lease meanwhile
			commits.last.Store(1)
			g.run("SELECT count(*) FROM t", capability.Interrupted)
			commits.last.Store(0)
			g.wantRows(0)
		}
		commits.kill = kill
		commit := func(context.Context, capability.Values) (capability.Values, error) {
			commits.last.Add(1)
			return capability.Values{}.Append(capability.Value{Kind: capability.Integer}), nil
		}
		_, err := g.Run(life, capability.Connection{CapabilityID: "sql"}, capability.Statement{
			Text: "INSERT INTO t VALUES (commits())", Functions: capability.Functions{Declared: `"commits" 0 false`, Call: commit},
		})
		if err == nil || commits.last.Load() != 1 {
			t.Errorf("on %s, a statement whose function has committed gets %v", s.id, err)
		}
		g.run("INSERT INTO t VALUES (1)", capability.Interrupted)
		other.wantRows(0)
	}
}

func TestEarlyCommitsOutlastTheirLeader(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, follower := c.leader()
	commits := replica.NewEarlyCommits(func(err error) { t.Error(err) }, func(n int) { t.Logf("sent %d commits again", n) })
	t.Cleanup(func() { _ = commits.Close(t.Context()) }) // the test has checked that, unless it has failed
	g, rows := follower.earlyGuest(commits), int64(0)
	g.run("CREATE TABLE t(v)", capability.OK)
	if _, why := g.run(capability.RedoCommits.Text(), capability.InvalidRequest); !strings.Contains(why, "only nodes") {
		t.Errorf("a guest that sends commits again gets %s", why)
	}
	insert := func() {
		g.run("INSERT INTO t VALUES (1)", capability.OK)
		rows++
		g.wantRows(rows)
	}
	within(t, time.Minute, "an early commit", func() error {
		for range 10 {
			insert()
			if commits.Unstored() != 0 {
				return nil
			}
		}
		return errors.New("all have waited")
	})
	_ = c.ports[leader].Close() // a later Close reports errors
	for range 300 {
		insert()
	}
	wantStatus(t, commits.Close(t.Context()), capability.OK)
	c.agent.sqlGuest().wantRows(rows)
}

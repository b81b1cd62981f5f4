package provider

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

func (s service) RunSQL(stream grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]) error {
	return s.host.RunSQL(losingStream{stream, s.site})
}

type losingStream struct {
	grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]

	site *site
}

func (s losingStream) Send(resp *pb.RunSQLResponse) error {
	if hook := s.site.answering.Swap(nil); hook != nil {
		if err := (*hook)(s.Context()); err != nil {
			return err
		}
	}
	return s.BidiStreamingServer.Send(resp)
}

// loseAnswer makes the next answer of a site get lost, after something else has happened.
func (s *site) loseAnswer(before func(context.Context)) {
	hook := func(ctx context.Context) error {
		before(ctx)
		return errors.New("lost")
	}
	s.answering.Store(&hook)
}

// sqlCluster has three voters with the databases of the provider "sql", and an agent.
type sqlCluster struct {
	t      *testing.T
	voters []*site
	agent  *site
	ports  map[*site]*rpc.Port
}

func newSQLCluster(t *testing.T) *sqlCluster {
	t.Helper()
	c := &sqlCluster{t: t, agent: newSite(t, "a", nil), ports: map[*site]*rpc.Port{}}
	group := &pb.ReplicaGroup{Generation: 1, FounderId: "v0"}
	for _, id := range []string{"v0", "v1", "v2"} {
		port, err := rpc.Listen("127.0.0.1:0", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		addr := port.Addr().String()
		databases, err := replica.New(replica.Config{
			NodeID: id, Dir: t.TempDir(), TimingMultiplier: 2,
			OpenStream: func() raftgroup.StreamLayer { return port.DatabaseStream(addr) },
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 2)
		go func() { ended <- port.Run(ctx) }()
		go func() { ended <- databases.Run(ctx) }()
		t.Cleanup(func() {
			cancel()
			if err := errors.Join(<-ended, <-ended, databases.Close()); err != nil {
				t.Error(err)
			}
		})
		v := newSite(t, id, func(c *Config) { c.Databases = databases })
		c.voters, c.ports[v] = append(c.voters, v), port
		group.Voters = append(group.Voters, &pb.ProviderPlace{NodeId: id, RpcAddr: addr})
	}
	table := tableOf(1, []*pb.Provider{running("sql", "sql", "raft:", "timeout", "30s")}, c.voters...)
	table.Databases = group
	for _, s := range append(c.voters, c.agent) {
		s.Set(table)
	}
	within(t, time.Minute, "three voters", func() error {
		for _, v := range c.voters {
			s := v.cfg.Databases.Current()
			if s == nil || strings.Count(fmt.Sprint(s.Raft.GetConfiguration().Configuration()), "{Voter") != 3 {
				return fmt.Errorf("%s doesn't know them", v.id)
			}
		}
		return nil
	})
	return c
}

func (c *sqlCluster) leader() (leader, follower *site) {
	c.t.Helper()
	within(c.t, time.Minute, "a leader", func() error {
		n := slices.IndexFunc(c.voters, func(v *site) bool { _, self := v.cfg.Databases.Leader(); return self })
		if n < 0 {
			return errors.New("none")
		}
		leader, follower = c.voters[n], c.voters[(n+1)%len(c.voters)]
		return nil
	})
	return leader, follower
}

// sqlGuest is a guest with one connection.
type sqlGuest struct {
	*capability.Session
	t *testing.T
}

func (s *site) sqlGuest() sqlGuest {
	return sqlGuest{s.session("sql", "sql", "sql:read", "sql:write"), s.t}
}

// run runs a statement that must end with a status, and returns its first number and its error.
func (g sqlGuest) run(text string, want capability.Status) (int64, string) {
	g.t.Helper()
	r, err := g.Run(g.t.Context(), capability.Connection{CapabilityID: "sql"}, capability.Statement{Text: text})
	wantStatus(g.t, err, want)
	v, _, _ := r.Rows.Next()
	return v.Int, fmt.Sprint(err)
}

func (g sqlGuest) wantRows(want int64) {
	g.t.Helper()
	if got, _ := g.run("SELECT count(*) FROM t", capability.OK); got != want {
		g.t.Errorf("there are %d rows, want %d", got, want)
	}
}

func TestStatementsWhoseAnswersAreLost(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	g := c.agent.sqlGuest()
	g.run("CREATE TABLE t(v)", capability.OK)
	lose := func() {
		leader, _ := c.leader()
		leader.loseAnswer(func(context.Context) {})
	}

	lose()
	if v, _ := g.run("INSERT INTO t VALUES (7) RETURNING v", capability.OK); v != 7 {
		t.Errorf("the insert returned %d", v)
	}
	g.run("BEGIN; INSERT INTO t VALUES (1)", capability.OK)
	lose()
	g.run("COMMIT", capability.OK)
	lose()
	g.wantRows(2)

	// A commit counts wherever it stands in its text.
	g.run("BEGIN", capability.OK)
	lose()
	g.run("UPDATE t SET v = 3; COMMIT", capability.OK)

	// A suspended process repeats nothing.
	lose()
	suspended := retry.WithGate(t.Context(), func(context.Context) error { return capability.ErrWithheld })
	_, err := g.Run(suspended, capability.Connection{CapabilityID: "sql"}, capability.Statement{Text: "UPDATE t SET v = 2"})
	wantStatus(t, err, capability.Timeout)

	// The rest of a lost transaction is not committed piece by piece.
	g.run("BEGIN", capability.OK)
	lose()
	g.run("INSERT INTO t VALUES (1)", capability.Unavailable)
	g.run("INSERT INTO t VALUES (1)", capability.Conflict)
	g.run("ROLLBACK TO s", capability.Conflict)
	g.run("COMMIT", capability.Conflict)
	g.wantRows(2)

	// Settings follow the guest to a new stream.
	g.run("PRAGMA cache_size = 77", capability.OK)
	lose()
	if size, _ := g.run("PRAGMA cache_size", capability.OK); size != 77 {
		t.Errorf("the setting is %d", size)
	}

	// Temporary tables can't, and no statement runs without them.
	g.run("CREATE TEMP TABLE mine(v)", capability.OK)
	lose()
	g.run("INSERT INTO t VALUES (1)", capability.OK)
	if _, err := g.run("DELETE FROM t", capability.Unavailable); !strings.Contains(err, "and its temporary tables") {
		t.Errorf("the error is %s", err)
	}
	// A driver's connection would otherwise go on with foreign keys that it has never turned on.
	if size, _ := g.run("PRAGMA cache_size", capability.OK); size != 77 {
		t.Error("a setting was lost with the temporary tables")
	}
	g.wantRows(3)

	lose()
	g.run("INSERT INTO t VALUES (1); INSERT INTO t VALUES (1) RETURNING zeroblob(1e5)", capability.Timeout)
	g.wantRows(5)
}

// gRPC would wait for a node that is cut off.
func TestCommitIsResolvedWhenItsLeaderFallsSilent(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, follower := c.leader()
	g, stranded := follower.sqlGuest(), leader.sqlGuest()
	g.run("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1)", capability.OK)
	stranded.run("BEGIN; SELECT * FROM t", capability.OK)
	leader.loseAnswer(func(ctx context.Context) {
		_ = c.ports[leader].Close() // a later Close reports errors
		<-ctx.Done()
	})
	g.run("COMMIT", capability.OK)
	g.wantRows(1)
	stranded.run("SELECT * FROM t", capability.Unavailable)
	stranded.run("ROLLBACK", capability.OK)
	stranded.wantRows(1)
}

func TestUnknownOutcomeIsReported(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	g := c.agent.sqlGuest()
	g.run("CREATE TABLE t(v)", capability.OK)
	leader, _ := c.leader()
	c.agent.Set(tableOf(2, []*pb.Provider{running("sql", "sql", "raft:", "timeout", "200ms")}, leader))
	var stopping sync.WaitGroup
	defer stopping.Wait()
	leader.loseAnswer(func(ctx context.Context) {
		stopping.Go(leader.server.Stop)
		<-ctx.Done()
	})
	if _, err := g.run("INSERT INTO t VALUES (1)", capability.Timeout); !strings.HasPrefix(err, capability.UnknownOutcome) {
		t.Errorf("the error is %s", err)
	}
	if _, err := g.run("INSERT INTO t VALUES (2)", capability.Unavailable); !strings.Contains(err, "had no effect") {
		t.Errorf("the error is %s", err)
	}
	leader.sqlGuest().wantRows(1)
}

func TestGrantsApplyToConnectionsOnOtherNodes(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, _ := c.leader()
	g, other := c.agent.sqlGuest(), leader.sqlGuest()
	grant := func(permissions ...string) {
		g.SetGrants([]*capability.Grant{{CapabilityId: "sql", ProviderType: "sql", Permissions: permissions}})
	}
	g.run("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1)", capability.OK)
	grant("sql:read")
	other.run("INSERT INTO t VALUES (2)", capability.OK) // it doesn't have to wait for the turn
	if _, err := g.run("COMMIT", capability.Conflict); !strings.Contains(err, "revoked") {
		t.Errorf("the error is %s", err)
	}
	g.run("DELETE FROM t", capability.PermissionDenied)
	g.wantRows(1)
	grant("sql:read", "sql:write")
	g.run("DELETE FROM t", capability.OK)

	elsewhere := capability.Connection{Number: 1, CapabilityID: "sql", Database: "other"}
	large := capability.Value{Kind: capability.Blob, Bytes: bytes.Repeat([]byte("large"), 3<<20)}
	echo := capability.Statement{Text: "SELECT ? FROM (SELECT count(*) FROM sqlite_schema)", Args: capability.Values{}.Append(large)}
	_, err := g.Run(t.Context(), elsewhere, echo)
	wantStatus(t, err, capability.PermissionDenied)
	grant("sql:read", "sql:database:other")
	if r, err := g.Run(t.Context(), elsewhere, echo); err != nil || !bytes.Equal(r.Rows, echo.Args) {
		t.Errorf("%d bytes came back: %v", len(r.Rows), err)
	}

	// The other node checks the grant itself.
	forged := &sqlConn{host: c.agent.Host, name: "other", call: capability.Call{
		Caller: &capability.Caller{InstanceID: "i", Name: "app"},
		Grant:  &capability.Grant{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read"}},
	}}
	defer forged.Close()
	_, err = forged.Run(t.Context(), capability.Statement{Text: "SELECT 1"})
	wantStatus(t, err, capability.PermissionDenied)

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		g.run("SELECT count(*) FROM generate_series(1, 1e15)", capability.PermissionDenied)
	}()
	within(t, time.Minute, "the statement to end with the grant", func() error {
		select {
		case <-ended:
			return nil
		case <-time.After(100 * time.Millisecond):
			grant("sql:write")
			return errors.New("it runs")
		}
	})
}

func TestGuestOnAFollowerReadsWithoutTheLeader(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, follower := c.leader()
	g := follower.sqlGuest()
	g.run("CREATE TABLE t(v); INSERT INTO t VALUES (1)", capability.OK)
	within(t, time.Minute, "a read that the leader doesn't answer", func() error {
		hook := func(context.Context) error { return nil }
		leader.answering.Store(&hook)
		if id, _ := g.run("SELECT last_insert_rowid() FROM t", capability.OK); id != 1 {
			t.Errorf("the last id is %d", id)
		}
		if leader.answering.Swap(nil) == nil {
			return errors.New("it has answered")
		}
		return nil
	})

	// Only the leader has what a transaction has written, and temporary tables.
	g.run("BEGIN; INSERT INTO t VALUES (2)", capability.OK)
	g.wantRows(2)
	g.run("ROLLBACK; CREATE TEMP TABLE t(v)", capability.OK)
	g.wantRows(0)
}

func TestOnlyRunningProvidersOnTheVotersUseTheirDatabases(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, _ := c.leader()
	g := c.agent.sqlGuest()
	g.run("CREATE TABLE t(v)", capability.OK)
	_, err := c.agent.ObjectLimits("guest")
	wantStatus(t, err, capability.OK)

	stopped := running("sql", "sql", "raft:")
	stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	c.agent.Set(tableOf(2, []*pb.Provider{stopped}, c.voters...))
	g.run("INSERT INTO t VALUES (1)", capability.Unavailable)
	leader.sqlGuest().wantRows(0)

	c.agent.Set(tableOf(3, []*pb.Provider{running("sql", "sql", "postgres://u@db.invalid")})) // no node opens it
	_, err = c.agent.ObjectLimits("guest")
	wantStatus(t, err, capability.InvalidRequest)
}

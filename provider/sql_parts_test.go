package provider

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// processConn returns a connection of a process on this site.
func (s *site) processConn() *sqlConn {
	conn := &sqlConn{host: s.Host, name: "guest", own: true, state: capability.SQLState{Patient: true}, call: capability.Call{
		Caller: &capability.Caller{InstanceID: "0190a000-0000-7000-8000-000000000001", Name: "guest", Process: true},
		Grant:  &pb.Grant{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read", "sql:write"}},
	}}
	s.t.Cleanup(conn.Close)
	return conn
}

func inParts(t *testing.T, conn *sqlConn, text string) capability.Result {
	t.Helper()
	r, err := conn.Run(t.Context(), capability.Statement{Text: text, InParts: true})
	wantStatus(t, err, capability.OK)
	return r
}

func series(rows int) string {
	return fmt.Sprintf("SELECT value, zeroblob(100000) FROM generate_series(1, %d)", rows)
}

// wantSeries reads the rows of [series], which must come in small parts.
func wantSeries(t *testing.T, r capability.Result, rows int64) {
	t.Helper()
	var (
		cursors capability.Cursors
		last    int64
		err     error
	)
	for part, rest := r.Rows, cursors.Add(r.Rest); ; part, rest, err = cursors.Next(rest) {
		for v := range part.All() {
			if v.Kind != capability.Integer {
				continue
			}
			if last++; v.Int != last || len(part) > 2*capability.FirstPart {
				t.Fatalf("row %d has the number %d, in a part of %d bytes", last, v.Int, len(part))
			}
		}
		if rest == 0 {
			break
		}
	}
	if last != rows || err != nil {
		t.Errorf("got %d of %d rows: %v", last, rows, err)
	}
}

func TestLargeResultsArriveInPartsOnEachNode(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	remote := c.agent.processConn()
	if r := inParts(t, remote, "CREATE TABLE t(v);"+series(30)+";"+series(10)); r.Rest != nil {
		t.Error("a small result has further parts")
	}
	leader, follower := c.leader()
	for _, conn := range []*sqlConn{leader.processConn(), follower.processConn(), remote} {
		for range 3 { // the follower borrows for its second write
			open := inParts(t, conn, series(30))
			inParts(t, conn, "INSERT INTO t VALUES (1)")
			wantSeries(t, open, 30)
		}
	}
	wantSeries(t, inParts(t, remote, series(350)), 350)

	// The connection breaks after some parts, and the query runs again.
	var (
		sent atomic.Int32
		hook func(context.Context) error
	)
	hook = func(context.Context) error {
		if sent.Add(1) == 10 {
			return errors.New("lost")
		}
		leader.answering.Store(&hook)
		return nil
	}
	leader.answering.Store(&hook)
	wantSeries(t, inParts(t, remote, series(50)), 50)
}

type countingStream struct {
	grpc.BidiStreamingClient[pb.RunSQLRequest, pb.RunSQLResponse]

	sent atomic.Int32
}

func (s *countingStream) Send(*pb.RunSQLRequest) error {
	s.sent.Add(1)
	return nil
}

func TestOnlyPausesCostPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := &countingStream{}
		l := &streamLink{stream: stream, life: t.Context()}
		for _, pause := range []time.Duration{900 * time.Millisecond, 7500 * time.Millisecond} {
			l.ping(5 * time.Second)
			time.Sleep(pause)
			l.stopPinging()
		}
		if time.Sleep(time.Minute); stream.sent.Load() != 7 {
			t.Errorf("%d pings were sent", stream.sent.Load())
		}
	})
}

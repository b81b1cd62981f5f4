package provider

import (
	"context"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

func sequenceOf(texts ...string) capability.Statement {
	s := capability.Statement{Text: "BEGIN IMMEDIATE"}
	for _, text := range append(texts, capability.Commit) {
		s.Then = append(s.Then, &pb.NextStatement{Text: []byte(text)})
	}
	return s
}

func TestSequenceWhoseAnswerIsLostCommitsOnceAndKeepsItsResults(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, follower := c.leader()
	g := follower.sqlGuest()
	g.run("CREATE TABLE t(v)", capability.OK)
	for n, fault := range []func(context.Context){
		func(context.Context) {},
		func(context.Context) { _ = c.ports[leader].Close() }, // a later Close reports errors
	} {
		leader.loseAnswer(fault)
		r, err := g.Run(t.Context(), capability.Connection{CapabilityID: "sql"},
			sequenceOf("INSERT INTO t VALUES (1)", "SELECT count(*) FROM t"))
		if err != nil || len(r.Earlier) != 3 || r.InTransaction {
			t.Fatalf("got %+v, %v", r, err)
		}
		if v, _, _ := capability.Values(r.Earlier[2].GetOutcome().GetRows()).Next(); v.Int != int64(n+1) {
			t.Errorf("sequence %d has counted %d rows", n, v.Int)
		}
		g.wantRows(int64(n + 1))
	}
}

func TestCommitAfterARepeatedSequenceKeepsItsID(t *testing.T) {
	first := replica.Call{ID: [16]byte{1}, Attempt: 2}
	c, commit := &sqlConn{inTransaction: true, repeated: first}, capability.Statement{Text: capability.Commit}
	if call := c.nextCall(commit); call.ID != first.ID || call.Attempt != 3 {
		t.Errorf("the commit has %+v", call)
	}
	if c.inTransaction = false; c.nextCall(sequenceOf()).ID == first.ID {
		t.Error("the next transaction has the same id")
	}
}

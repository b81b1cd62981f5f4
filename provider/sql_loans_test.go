package provider

import (
	"errors"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyProcessesBorrowAndOnlyWhileLoansAreOn(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	c.agent.sqlGuest().run("CREATE TABLE t(v)", capability.OK)
	borrows := func(process bool) (here bool) {
		_, follower := c.leader()
		conn := &sqlConn{host: follower.Host, name: "guest", own: true, call: capability.Call{
			Caller: &capability.Caller{InstanceID: "0190a000-0000-7000-8000-000000000001", Name: "guest", Process: process},
			Grant:  &pb.Grant{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read", "sql:write"}},
		}}
		defer conn.Close()
		for _, text := range []string{"BEGIN IMMEDIATE; INSERT INTO t VALUES (1)", "COMMIT"} {
			_, err := conn.Run(t.Context(), capability.Statement{Text: text})
			wantStatus(t, err, capability.OK)
			here = here || conn.borrows
		}
		return here
	}
	within(t, time.Minute, "a loan", func() error {
		if !borrows(true) {
			return errors.New("the leader runs the transaction")
		}
		return nil
	})
	if borrows(false) {
		t.Error("a guest other than a process borrows")
	}
	table := tableOf(2, []*pb.Provider{running("sql", "sql", "raft:", "timeout", "30s", "loans", "off")}, c.voters...)
	table.Databases = c.voters[0].cfg.Databases.Wanted()
	for _, v := range c.voters {
		v.Set(table)
	}
	if borrows(true) {
		t.Error("a process borrows although loans are off")
	}
}

package provider

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	largeValue = 3_000_001
	largeQuery = "SELECT printf('%.3000000c', 'a') || 'z'"
)

// fillMemory leaves a site too little memory for a large value, until the account is closed.
func (s *site) fillMemory() *ram.Account {
	const limit = 64 << 20
	s.cfg.Memory.SetLimit(limit, 0)
	others := s.cfg.Memory.Open(ram.Use{App: "other", For: ram.Guests})
	others.Add(limit - largeValue/2)
	return others
}

func TestLargeRowsWaitForMemoryOnTheNodeOfTheGuest(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	g, others := c.agent.sqlGuest(), c.agent.fillMemory()
	var r capability.Result
	done := make(chan error, 1)
	go func() {
		var err error
		r, err = g.Run(t.Context(), capability.Connection{CapabilityID: "sql"}, capability.Statement{Text: largeQuery})
		done <- err
	}()
	within(t, time.Minute, "the rows to wait", func() error {
		if _, wanted := c.agent.cfg.Memory.Free(ram.Databases); wanted < largeValue {
			return errors.New("they want no memory")
		}
		return nil
	})
	others.Close()
	wantStatus(t, <-done, capability.OK)
	if v, _, _ := r.Rows.Next(); !bytes.Equal(v.Bytes, []byte(strings.Repeat("a", largeValue-1)+"z")) {
		t.Errorf("the value differs, and has %d bytes", len(v.Bytes))
	}
	if used := c.agent.cfg.Memory.Usage(); len(used) > 0 {
		t.Errorf("the node still holds %v", used)
	}
}

func TestLeaderWithoutMemoryDropsOnlyTheRowsOfQueries(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	g := c.agent.sqlGuest()
	g.run("CREATE TABLE t(v)", capability.OK)
	for _, v := range c.voters {
		v.fillMemory()
	}
	if _, message := g.run(largeQuery, capability.Exhausted); !strings.Contains(message, "short of memory") {
		t.Errorf("the error is %q", message)
	}
	g.run("INSERT INTO t VALUES (1) RETURNING zeroblob(3000000)", capability.OK)
	g.wantRows(1)
}

func TestRowsAfterAFunctionOfTheGuestAreNeverDropped(t *testing.T) {
	if mayDropRows(capability.SQLite, &pb.SQLCall{Arguments: capability.Values{}.Append(capability.Value{})}) {
		t.Error("the statement that has called the function may have written")
	}
}

package replica

import (
	"context"
	"errors"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

func (n *node) openObject(t *testing.T, database string) *Object {
	t.Helper()
	o, err := n.OpenObject(t.Context(), database, func() (Limits, error) {
		return Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience}, nil
	})
	must(t, err)
	t.Cleanup(func() { o.Close(nil) })
	return o
}

// answerAfter runs a task, and returns nil if its result may leave the object.
func answerAfter(ctx context.Context, o *Object, text string) error {
	_, err := o.Run(ctx, statement(text), true)
	gate := o.Gate(false)
	if err = errors.Join(err, o.Commit(ctx)); err != nil {
		return err
	}
	return gate(ctx)
}

func TestObjectsOfADisconnectedLeaderAnswerNothing(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	old := c.leader()
	writer, reader := old.openObject(t, "writer.o"), old.openObject(t, "reader.o")
	for _, o := range []*Object{writer, reader} {
		must(t, answerAfter(t.Context(), o, "CREATE TABLE t(v); INSERT INTO t VALUES (1)"))
	}
	var leads atomic.Bool
	var alarms sync.WaitGroup
	t.Cleanup(alarms.Wait)
	alarms.Go(func() {
		old.Lead(t.Context(), func() { leads.Store(true) }, func(string, int64) {})
		leads.Store(false)
	})
	waitFor(t, "the alarms to begin", leads.Load)
	old.stream.Load().Cut()
	expired := time.After(lease)
	if answerAfter(t.Context(), writer, "UPDATE t SET v = 2") == nil {
		t.Error("a write on one disk has passed the gate")
	}
	<-expired
	if reader.Gate(false)(t.Context()) == nil {
		t.Error("an answer from memory has passed the gate")
	}
	if got := c.do("writer.o", "SELECT v FROM t"); got != "1" {
		t.Errorf("the next leader has %s", got)
	}
	waitFor(t, "the alarms of the old leader to end", func() bool { return !leads.Load() })
}

func TestObjectCannotOverwriteAnEdit(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("a.o", "CREATE TABLE t(v)")
	o := c.leader().openObject(t, "a.o")
	c.do("a.o", "INSERT INTO t VALUES (0)")
	must(t, answerAfter(t.Context(), o, "UPDATE t SET v = 1"))
	c.do("a.o", "SELECT v FROM t")
	c.do("a.o", "DELETE FROM t WHERE v = 7")
	must(t, answerAfter(t.Context(), o, "UPDATE t SET v = 2"))
	if o.Outdated() {
		t.Error("the object is outdated without an edit")
	}
	if c.do("a.o", "UPDATE t SET v = 500"); !o.Outdated() {
		t.Error("the object would take another call")
	}
	if err := answerAfter(t.Context(), o, "UPDATE t SET v = 3"); !errors.Is(err, errEdited) {
		t.Errorf("a write after the edit returns %v", err)
	}
	if got := c.do("a.o", "UPDATE t SET v = v + 1 RETURNING v"); got != "501" {
		t.Errorf("the value is %s", got)
	}
}

func (c *cluster) reportsAlarms(t *testing.T, want map[string]int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got := map[string]int64{}
	for ctx.Err() == nil {
		turn, end := context.WithTimeout(ctx, time.Second) // a busy machine may hold an election
		c.leader().Lead(turn, func() {}, func(database string, due int64) {
			if got[database] = due; due == 0 {
				delete(got, database)
			}
			if maps.Equal(got, want) {
				cancel()
			}
		})
		end()
	}
	if !maps.Equal(got, want) {
		t.Fatalf("the alarms are %v, want %v", got, want)
	}
}

func TestNextLeaderKnowsTheAlarms(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("early.o", "PRAGMA application_id = 1; PRAGMA user_version = 2")
	c.do("ordinary", "PRAGMA user_version = 3")
	c.do("rung.o", "PRAGMA user_version = 4")
	c.converged("rung.o")
	c.forgetLog()
	c.do("rung.o", "PRAGMA user_version = 0")
	c.do("late.o", "PRAGMA user_version = 5")
	for _, n := range c.all() {
		c.restart(n, func() {})
		c.reportsAlarms(t, map[string]int64{"early.o": 1<<31 + 2, "late.o": 5})
	}
}

// A voter of version 0.3 copies the databases of objects, and writes manifests without alarms.
func TestAlarmsThatTheManifestLacksComeFromTheFiles(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("a.o", "PRAGMA user_version = 7")
	c.forgetLog()
	path := c.leader().Current().State.snapshots.path
	c.restart(c.leader(), func() {
		m, err := decodeManifest(readFile(t, path))
		must(t, err)
		if alarm := m.GetDatabases()[0].GetAlarm(); alarm != 7 {
			t.Errorf("the manifest has the alarm %d", alarm)
		}
		m.Databases[0].Alarm = nil
		raw, err := encodeManifest(m)
		must(t, errors.Join(err, os.WriteFile(path, raw, 0o600)))
	})
	c.reportsAlarms(t, map[string]int64{"a.o": 7})
}

func TestOnlyAnObjectWithoutContentIsDeleted(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	for name, text := range map[string]string{
		"table.o": "CREATE TABLE t(v)", "alarm.o": "PRAGMA user_version = 1", "empty.o": "CREATE TABLE t(v); DROP TABLE t",
	} {
		o := n.openObject(t, name)
		must(t, answerAfter(t.Context(), o, text))
		must(t, o.DeleteIfEmpty(t.Context()))
		if stays := name != "empty.o"; n.Current().State.exists(o.conn.key) != stays {
			t.Errorf("%s should stay: %t", name, stays)
		}
	}
	_, err := n.Delete(t.Context(), "sql", "empty.o", nil)
	if err == nil || capability.FromError(err).Status != capability.NotFound {
		t.Errorf("a second deletion returned %v", err)
	}
}

func TestHeldTransactionOfAnObjectIsNotCommitted(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	o := n.openObject(t, "a.o")
	for _, held := range []bool{true, false} {
		o.Hold(held)
		must(t, answerAfter(t.Context(), o, "CREATE TABLE IF NOT EXISTS t(v)"))
		must(t, o.Gate(false)(t.Context()))
		if n.Current().State.exists(o.conn.key) == held {
			t.Errorf("the transaction is held, and it is committed: both are %t", held)
		}
	}
}

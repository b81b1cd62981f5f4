package data

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// burstScript is a script whose process has made two commits in a row. The next one may be early.
type burstScript struct {
	*script

	early *earlyProcess
	first int64 // the last position before the early commits
}

// Each of these orders of events needs one rule of the early commits.
//
//test:schedules
func TestRulesOfEarlyCommits(t *testing.T) {
	for name, play := range map[string]func(*burstScript){
		"only the process sees them":                    (*burstScript).ownReads,
		"a transaction that has read them may write":    (*burstScript).upgrade,
		"the first two commits after a pause wait":      (*burstScript).quiet,
		"a quiet process gets no head start":            (*burstScript).quietElection,
		"a commit after another writer's waits":         (*burstScript).afterRival,
		"a commit after an unstored one waits":          (*burstScript).afterUnstored,
		"a call that may be repeated waits":             (*burstScript).repeatable,
		"commits wait after a stream has waited":        (*burstScript).stream,
		"commits wait when the queue is long":           (*burstScript).longQueue,
		"commits wait when they would exceed one entry": (*burstScript).wideQueue,
		"another database waits for them":               (*burstScript).otherDatabase,
		"they are all in one database":                  (*burstScript).twoDatabases,
		"they come before a rival after an election":    (*burstScript).election,
		"so do those of the leader's own process":       (*burstScript).onLeader,
		"they come before a rival after a lost line":    (*burstScript).lostLine,
		"a recall gives no head start":                  (*burstScript).recalled,
		"stored ones aren't stored again":               (*burstScript).partlyStored,
		"a rival after all of them does no harm":        (*burstScript).storedBeforeRival,
		"a rival in their place kills the process":      (*burstScript).overwritten,
		"a replaced process stores none":                (*burstScript).replaced,
		"the quota refuses only later commits":          (*burstScript).overQuota,
		"a process that ends without a leader knows":    (*burstScript).abandoned,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &burstScript{script: newScript(t)}
				s.begin(s.process)
				play(s)
				s.calls.Wait()
				_ = s.early.commits.Close(t.Context()) // the scripts check that
				s.must(s.loans.checkAll(t.Context()))
				s.must(s.loans.dump(t.Context()))
			})
		})
	}
}

func (s *burstScript) begin(process *guest) {
	s.process, process.process, process.fence = process, true, sql.Fence{Database: volumeName, Writer: 1}
	s.early = newEarlyProcess(s.sim, process.fence)
	s.early.redoDelay = func() time.Duration { return 10 * second } // any rival is quicker
	process.early = s.early
	s.commits(false, false)
	s.first = s.position(process)
}

func (s *burstScript) moveToLeader() {
	s.process.close()
	s.rival() // ends the loan
	s.begin(s.guestOn(s.leader))
}

// commits makes one commit for each argument, and checks that it is early if the argument is true.
func (s *burstScript) commits(early ...bool) {
	s.t.Helper()
	for n, want := range early {
		if got := s.isEarly(appendEntry, s.loans.ledger.newID(), 0); got != want {
			s.t.Fatalf("commit %d is early: %t", n, got)
		}
	}
}

// isEarly reports whether a write returns before any message can have arrived.
func (s *burstScript) isEarly(text string, args ...int64) bool {
	began := time.Now()
	_, err := s.try(s.process, text, args...)
	return err == nil && time.Since(began) == 0
}

// unsent makes three early commits that never reach the leader.
func (s *burstScript) unsent() (arrive func()) {
	s.t.Helper()
	arrive = s.hold(ofKind(pb.LoanMessage_KIND_ENTRY))
	s.commits(true, true, true)
	return arrive
}

func (s *burstScript) position(g *guest) int64 {
	s.t.Helper()
	r, err := g.do(s.t.Context(), lastEntry)
	if err != nil {
		s.t.Fatal(err)
	}
	return numbersOf(r)[0]
}

// wantAdded checks how many entries a guest sees after the first ones.
func (s *burstScript) wantAdded(g *guest, want int64) {
	s.t.Helper()
	if got := s.position(g) - s.first; got != want {
		s.t.Errorf("%d entries were added, want %d", got, want)
	}
}

// rival writes until it succeeds, and returns how long that has taken.
func (s *burstScript) rival() time.Duration {
	for began := time.Now(); ; {
		_, err := s.guestOn(s.third).do(s.t.Context(), appendEntry, s.loans.ledger.newID(), 0)
		if !hasStatus(err, capability.Conflict) {
			s.must(err)
			return time.Since(began)
		}
	}
}

// wantStored checks that the process lives, and how many entries were added.
func (s *burstScript) wantStored(added int64) {
	s.t.Helper()
	s.must(s.early.pass(s.t.Context()))
	s.calls.Wait()
	s.wantAdded(s.guestOn(s.third), added)
}

func (s *burstScript) wantLost(why string, added int64) {
	s.t.Helper()
	for range 2 { // later output fails, too
		if err := s.early.pass(s.t.Context()); err == nil || !strings.Contains(err.Error(), why) || s.early.lives() {
			s.t.Errorf("the gate says %v, want %q and a kill", err, why)
		}
	}
	s.wantAdded(s.guestOn(s.third), added)
}

func (s *burstScript) isolate(h *host) {
	end, err := s.strike(s.t.Context(), fault{kind: isolate, group: raftgroup.Databases}, h)
	s.must(err)
	s.t.Cleanup(func() { s.must(end()) })
}

func (s *burstScript) secondConnection() *guest {
	g := s.guestOn(s.holder)
	g.process, g.fence, g.early = true, s.process.fence, s.early
	return g
}

func (s *burstScript) ownReads() {
	arrive := s.unsent()
	s.wantAdded(s.secondConnection(), 3)
	if !s.isEarly("BEGIN IMMEDIATE; COMMIT") {
		s.t.Error("a transaction that changes nothing waits")
	}
	neighbor := s.guestOn(s.holder)
	neighbor.process = true
	s.wantAdded(neighbor, 0)
	s.wantAdded(s.guestOn(s.leader), 0)
	arrive()
	s.wantStored(3)
}

func (s *burstScript) upgrade() {
	arrive := s.unsent()
	_, err := s.process.do(s.t.Context(), "BEGIN;"+lastEntry)
	s.must(err)
	s.commits(true)
	if !s.isEarly("COMMIT") {
		s.t.Error("the commit waits")
	}
	arrive()
	s.wantStored(4)
}

func (s *burstScript) quiet() {
	time.Sleep(second)
	s.commits(false, false, true)
}

func (s *burstScript) quietElection() {
	time.Sleep(second)
	s.commits(false)
	s.isolate(s.leader)
	if took := s.rival(); took > 15*second {
		s.t.Errorf("the rival has waited for %s", took)
	}
}

func (s *burstScript) afterRival() {
	neighbor := s.guestOn(s.holder)
	neighbor.process = true
	s.write(neighbor)
	s.commits(false, true)
}

func (s *burstScript) afterUnstored() {
	defer s.hold(ofKind(pb.LoanMessage_KIND_ENTRY))()
	s.isEarly("INSERT INTO entries (id) VALUES (-1); SELECT 1")
	s.commits(false)
}

func (s *burstScript) repeatable() {
	if s.isEarly("INSERT INTO entries (id) VALUES (-1); SELECT 1") {
		s.t.Error("a commit in the middle of a call is early")
	}
	call := newCall()
	call.Attempt = 1
	l := sql.Limits{Quota: leaderQuota, Patience: guestPatience, Fence: s.process.fence}
	_, err := s.process.attempt(s.t.Context(), *call, capability.Statement{Text: "INSERT INTO entries (id) VALUES (-2)"}, l)
	if err != nil || s.early.commits.Unstored() != 0 {
		s.t.Errorf("a second attempt is early, or fails: %v", err)
	}
	s.commits(true)
}

func (s *burstScript) stream() {
	s.commits(true)
	s.must(s.early.commits.AwaitStored(s.t.Context(), s.early.commits.Unstored(), true))
	began := time.Now()
	for !s.isEarly("UPDATE head SET padding = random()") && time.Since(began) < 2*second {
	}
	if paused := time.Since(began); paused < second/2 || paused >= 2*second {
		s.t.Errorf("the commits have waited for %s", paused)
	}
}

func (s *burstScript) longQueue() {
	s.moveToLeader()
	s.fillQueue(128, "UPDATE head SET padding = random()")
}

func (s *burstScript) wideQueue() {
	s.moveToLeader()
	_, err := s.process.do(s.t.Context(), "CREATE TABLE ballast (bytes)")
	s.must(errors.Join(err, s.early.pass(s.t.Context())))
	s.fillQueue(6, "INSERT INTO ballast VALUES (zeroblob(40000))")
}

// fillQueue checks that at most so many commits are early while none is stored.
func (s *burstScript) fillQueue(most int, text string) {
	s.isolate(s.leader)
	count := 0
	for count <= most && s.isEarly(text) {
		count++
	}
	if count < most/2 || count > most {
		s.t.Errorf("%d commits were early", count)
	}
	s.must(s.early.pass(s.t.Context()))
}

func (s *burstScript) otherDatabase() {
	s.moveToLeader()
	s.commits(true)
	other := s.leader.node.databases.Connect(capability.TypeSQL, "other")
	defer other.Close()
	if other.Sees(s.early.commits) {
		s.t.Error("its statement may go on")
	}
	s.wantStored(1)
}

// Statements may have passed the gate before the first early commit.
func (s *burstScript) twoDatabases() {
	arrive := s.unsent()
	other := s.leader.node.databases.Connect(capability.TypeSQL, "other")
	defer other.Close()
	l := sql.Limits{Quota: leaderQuota, Patience: guestPatience, Fence: s.process.fence, Early: s.early.commits}
	last := s.early.commits.Unstored()
	for _, text := range []string{"CREATE TABLE t (v)", "INSERT INTO t VALUES (1)"} {
		_, _, err := other.Run(s.t.Context(), *newCall(), capability.Statement{Text: text}, l)
		if err != nil || s.early.commits.Unstored() != last {
			s.t.Errorf("%s is early, or fails: %v", text, err)
		}
	}
	arrive()
	s.wantStored(3)
}

func (s *burstScript) election() {
	s.unsent()
	s.isolate(s.leader)
	s.calls.Go(func() { s.rival() })
	s.wantStored(4)
}

func (s *burstScript) onLeader() {
	s.moveToLeader()
	s.isolate(s.leader)
	s.commits(true, true, true)
	s.wantAdded(s.process, 3)
	s.calls.Go(func() { s.rival() })
	s.wantStored(4)
}

func (s *burstScript) lostLine() {
	s.early.redoDelay = func() time.Duration { return 0 } // so it waits behind the rival
	s.unsent()
	s.calls.Go(func() { s.rival() })
	time.Sleep(instant)
	s.breakLines()
	s.wantStored(4)
}

func (s *burstScript) recalled() {
	s.commits(true)
	if took := s.rival(); took > instant {
		s.t.Errorf("the rival has waited for %s", took)
	}
	s.wantStored(2)
}

// unacknowledged makes two early commits that are stored, without the holder knowing.
func (s *burstScript) unacknowledged() {
	s.gates.Store(&gate{matches: func(m *pb.LoanMessage) bool {
		return m.GetKind() == pb.LoanMessage_KIND_APPLIED || m.GetKind() == pb.LoanMessage_KIND_CONFIRM
	}}, nil)
	s.commits(true, true)
	time.Sleep(instant)
}

func (s *burstScript) partlyStored() {
	s.unacknowledged()
	s.unsent()
	s.isolate(s.leader)
	s.wantStored(5)
}

func (s *burstScript) storedBeforeRival() {
	s.early.redoDelay = func() time.Duration { return 50 * second }
	s.unacknowledged()
	s.isolate(s.leader)
	s.rival()
	s.wantStored(3)
}

func (s *burstScript) overwritten() {
	s.early.redoDelay = func() time.Duration { return 50 * second }
	s.unsent()
	s.isolate(s.leader)
	s.rival()
	s.wantLost("another writer", 1)
}

func (s *burstScript) replaced() {
	arrive := s.unsent()
	_, err := s.loans.execute(s.t.Context(), volumeName, "PRAGMA user_version = 2")
	s.must(err)
	arrive()
	s.wantLost("another copy", 0)
}

// The holder takes the quota for larger than the leader does.
func (s *burstScript) overQuota() {
	const grow = "INSERT INTO ballast VALUES (zeroblob(200000))"
	_, err := s.process.do(s.t.Context(), "CREATE TABLE ballast AS SELECT zeroblob(2000000)")
	s.must(err)
	arrive := s.hold(ofKind(pb.LoanMessage_KIND_ENTRY))
	if !s.isEarly(grow) {
		s.t.Fatal("the commit waits")
	}
	s.calls.Go(func() { s.rival() })
	time.Sleep(instant)
	arrive()
	s.wantStored(1)
	s.process.close()
	if _, err := s.process.do(s.t.Context(), grow); !hasStatus(err, capability.Exhausted) || s.early.resent.Load() != 1 {
		s.t.Errorf("after %d commits were sent again, the next one gets %v", s.early.resent.Load(), err)
	}
}

func (s *burstScript) abandoned() {
	s.early.redoDelay = func() time.Duration { return time.Hour }
	s.unsent()
	s.isolate(s.leader)
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*second)
	defer cancel()
	if err := s.early.commits.Close(ctx); err == nil {
		s.t.Error("it takes its commits for stored")
	}
}

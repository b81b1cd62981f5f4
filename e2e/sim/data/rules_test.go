package data

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// instant is enough for some round trips, and much shorter than a lease or an election.
const instant = second / 20

// script is a cluster without random faults, in which a process has just borrowed the turn.
type script struct {
	*sim

	t                     *testing.T
	leader, holder, third *host
	process               *guest // is bound to the holder

	gates sync.Map // has a *gate as each key
	calls sync.WaitGroup
}

// gate stops a line at some messages, or drops them.
type gate struct {
	matches func(*pb.LoanMessage) bool
	open    chan struct{} // nil to drop
}

func ofKind(kind pb.LoanMessage_Kind) func(*pb.LoanMessage) bool {
	return func(m *pb.LoanMessage) bool { return m.GetKind() == kind }
}

// Each of these orders of events needs one rule of the loans. Random schedules rarely find them.
//
//test:schedules
func TestRulesOfLoans(t *testing.T) {
	for name, play := range map[string]func(*script){
		"a late commit doesn't join the next loan":     (*script).lateCommit,
		"a refusal also stops the next commit":         (*script).refusal,
		"a commit needs the one before it":             (*script).gap,
		"a repeated call stops its first attempt":      (*script).repetition,
		"a frozen holder reads nothing outdated":       (*script).frozenHolder,
		"a broken line doesn't end the lease":          (*script).brokenLine,
		"other followers wait for the holder":          (*script).otherFollower,
		"other processes wait for the holder":          (*script).otherProcess,
		"a copy that is ahead waits for the holder":    (*script).copyAhead,
		"a new lease brings the applied commits along": (*script).renewal,
		"a connection outlives a recall":               (*script).recall,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScript(t)
				play(s)
				s.calls.Wait()
				s.must(s.loans.checkAll(t.Context()))
				s.must(s.loans.dump(t.Context())) // SQLite's caches may hide wrong blocks
			})
		})
	}
}

func (s *script) lateCommit() {
	arrive := s.hold(ofKind(pb.LoanMessage_KIND_ENTRY))
	s.hold(ofKind(pb.LoanMessage_KIND_RECALL))
	s.abandon(s.process)
	s.write(s.guestOn(s.leader))
	s.borrow(s.third)
	arrive()
	time.Sleep(instant)
}

func (s *script) refusal() {
	next, arrive := s.borrow(s.holder), s.hold(ofKind(pb.LoanMessage_KIND_ENTRY))
	s.process.fence = sql.Fence{Database: volumeName, Writer: 7}
	s.loans.ledger.failed(s.abandon(s.process), capability.ErrReplaced)
	s.abandon(next)
	arrive()
	time.Sleep(instant)
	if _, err := s.try(next, lastEntry); !errors.Is(err, sql.ErrAgain) {
		s.t.Errorf("a connection that has cached the refused blocks gets %v", err)
	}
}

func (s *script) gap() {
	loss := &gate{matches: ofKind(pb.LoanMessage_KIND_ENTRY)}
	s.gates.Store(loss, nil)
	s.loans.ledger.failed(s.abandon(s.process), errors.New("it never arrived"))
	s.gates.Delete(loss)
	s.abandon(s.process)
}

func (s *script) repetition() {
	arrive, call := s.hold(ofKind(pb.LoanMessage_KIND_ENTRY)), newCall()
	ctx, cancel := context.WithTimeout(s.t.Context(), instant)
	defer cancel()
	_, _ = s.process.attempt(ctx, *call, capability.Statement{Text: "INSERT INTO entries (id) VALUES (99)"}, limits)
	call.Attempt, call.OnlyAsk = 1, true
	_, err := database{ledgerName}.run(s.t.Context(), s.leader.node, call, "COMMIT")
	s.loans.ledger.failed(99, err)
	arrive()
	time.Sleep(instant)
}

func (s *script) frozenHolder() {
	s.hold(ofKind(pb.LoanMessage_KIND_RECALL))
	s.write(s.guestOn(s.leader))
	s.look(s.process, lastEntry)
	unbound := s.guestOn(s.holder)
	unbound.process = true
	s.look(unbound, "BEGIN IMMEDIATE;"+lastEntry)
}

func (s *script) brokenLine() {
	s.t.Cleanup(s.net.cut(linesOf(s.holder.name)))
	s.breakLines()
	s.write(s.guestOn(s.leader))
	s.look(s.process, lastEntry)
}

// breakLines closes the leader's ends of all lines.
func (s *script) breakLines() {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	for c := range s.net.streams[port{s.leader.name, raftgroup.Databases}].conns {
		if c.route.isLine.Load() {
			_ = c.Conn.Close()
		}
	}
}

func (s *script) otherFollower() {
	defer s.commitUnnoticed()()
	for range 10 { // it gets no lease just after a change
		s.look(s.guestOn(s.third), lastEntry)
	}
	s.look(s.process, lastEntry)
}

func (s *script) otherProcess() {
	defer s.commitUnnoticed()()
	other := s.guestOn(s.third)
	other.process = true
	s.look(other, "BEGIN;"+lastEntry)
	s.look(s.process, lastEntry)
}

func (s *script) copyAhead() {
	answer := s.hold(func(m *pb.LoanMessage) bool { return m.GetIndex() > 0 && m.GetHolderId() == "" })
	other := s.guestOn(s.third)
	other.process = true
	s.calls.Go(func() {
		began := s.loans.ledger.now()
		if r, err := other.do(s.t.Context(), "BEGIN;"+lastEntry); err == nil {
			s.must(s.loans.judge(began, r))
		}
	})
	time.Sleep(instant)
	defer s.commitUnnoticed()()
	s.publish()
	answer()
	time.Sleep(instant)
	s.look(s.process, lastEntry)
}

// The goroutine that sends acknowledgments may be slower than those that renew the lease.
func (s *script) renewal() {
	s.gates.Store(&gate{matches: ofKind(pb.LoanMessage_KIND_APPLIED)}, nil)
	defer s.net.cut(raftOf(s.holder.name))()
	s.abandon(s.process)
	s.must(s.loans.dump(s.t.Context()))
	s.look(s.process, lastEntry)
}

func (s *script) recall() {
	s.write(s.guestOn(s.leader))
	s.look(s.process, lastEntry)
	s.write(s.process)
	_, err := s.try(s.process, "SELECT * FROM notes")
	s.must(err)
}

func newScript(t *testing.T) *script {
	t.Helper()
	calm := Schedule{hosts: hosts, delay: second / 1000}
	s := &script{t: t, sim: newSim(tempDir(t), calm, logOf(t), func(err error) { t.Error(err) })}
	s.net.onLine, s.net.calm = s.pass, true
	t.Cleanup(s.net.pumps.Wait)
	for _, h := range s.hosts {
		s.must(h.start(t.Context()))
		t.Cleanup(func() { s.must(h.halt()) })
	}
	s.must(s.await(t.Context(), s.ready))
	s.must(s.loans.create(t.Context()))
	s.publish()
	at := slices.IndexFunc(s.hosts, func(h *host) bool { return h.leads(raftgroup.Databases) })
	s.leader, s.holder, s.third = s.hosts[at], s.hosts[(at+1)%hosts], s.hosts[(at+2)%hosts]
	s.process = s.borrow(s.holder)
	return s
}

func (s *script) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
}

// pass applies the gates to some bytes of a line. The messages of scripts fit into one read.
func (s *script) pass(_ *route, _ io.Closer, data []byte) (passed []byte) {
	for from := bytes.NewReader(data); from.Len() > 0; {
		rest, m := data[len(data)-from.Len():], &pb.LeaseMessage{}
		if protodelim.UnmarshalFrom(from, m) != nil {
			return append(passed, rest...)
		}
		raw := rest[:len(rest)-from.Len()]
		for key := range s.gates.Range {
			switch g := key.(*gate); {
			case !g.matches(m.GetLoan()):
			case g.open == nil:
				raw = nil
			default:
				<-g.open
			}
		}
		passed = append(passed, raw...)
	}
	return passed
}

func (s *script) hold(matches func(*pb.LoanMessage) bool) (release func()) {
	g := &gate{matches, make(chan struct{})}
	s.gates.Store(g, nil)
	release = sync.OnceFunc(func() { close(g.open) })
	s.t.Cleanup(release)
	return release
}

// publish tells the followers what is committed, by a commit in another database.
func (s *script) publish() {
	_, err := s.loans.execute(s.t.Context(), volumeName, "PRAGMA user_version = 1")
	s.must(err)
	time.Sleep(instant)
}

// commitUnnoticed commits a write of the process, while nothing tells its holder about that.
func (s *script) commitUnnoticed() (restore func()) {
	s.hold(ofKind(pb.LoanMessage_KIND_APPLIED))
	restore = s.net.cut(raftOf(s.holder.name))
	s.abandon(s.process)
	return restore
}

func (s *script) guestOn(h *host) *guest {
	g := &guest{sim: s.sim, node: h.node}
	s.t.Cleanup(g.close)
	return g
}

func (s *script) borrow(h *host) *guest {
	g := s.guestOn(h)
	g.process = true
	_, err := g.do(s.t.Context(), "BEGIN IMMEDIATE; CREATE TEMP TABLE notes (text); COMMIT")
	if !g.borrowed {
		s.t.Fatalf("%s has no loan: %v", h.name, err)
	}
	return g
}

func (s *script) try(g *guest, text string, args ...int64) (capability.Result, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), instant)
	defer cancel()
	return g.do(ctx, text, args...)
}

// abandon begins a write, and returns its id without waiting for the result.
func (s *script) abandon(g *guest) int64 {
	id := s.loans.ledger.newID()
	_, _ = s.try(g, appendEntry, id, 0)
	return id
}

func (s *script) write(g *guest) {
	s.t.Helper()
	began := s.loans.ledger.now()
	r, err := g.do(s.t.Context(), appendEntry, s.loans.ledger.newID(), 0)
	s.must(errors.Join(err, s.loans.judge(began, r)))
}

// look checks the last entry, if the guest gets it at once.
func (s *script) look(g *guest, text string) {
	s.t.Helper()
	began := s.loans.ledger.now()
	if r, err := s.try(g, text); err == nil {
		s.must(s.loans.judge(began, r))
	}
}

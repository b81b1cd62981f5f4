package replica

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

func emptyFSM(t testing.TB, dir string) *fsm {
	t.Helper()
	f, err := newFSM(dir, slog.New(slog.DiscardHandler), &damage.List{}, nil)
	past := history.Config{
		Dir: filepath.Join(dir, fmt.Sprintf("history-%x", NewCallID())), Room: func(int64) int64 { return 1 << 30 },
		Log: slog.New(slog.DiscardHandler),
	}
	if err == nil {
		err = f.past.begin(past, func() (uint64, error) { return 0, nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func shut(f *fsm) { _ = f.Close() }

// model is the simplest implementation of the state machine.
type model struct {
	keys  map[string]record
	calls map[CallID]answer
}

func (m *model) apply(c command, index uint64) answer {
	if a, ok := m.calls[c.CallID]; ok {
		return a
	}
	now := c.Now
	if c.Op == opSweep {
		n := 0
		for at, r := range m.keys {
			if r.expired(now) {
				delete(m.keys, at)
				n++
			}
		}
		return answer{Number: uint64(n)}
	}
	at := string(path(c.Provider, c.Bucket, c.Key))
	old, there := m.keys[at]
	if there && old.expired(now) {
		delete(m.keys, at)
		old, there = record{}, false
	}
	var a answer
	switch {
	case c.IfRevision != nil && *c.IfRevision != old.Revision:
		a = answer{conflict, old.Revision}
	case c.Op == opSet:
		m.keys[at] = record{index, expiresAfter(now, int64(c.TTL)), c.Value}
		a.Number = index
	case c.Op == opDelete:
		delete(m.keys, at)
		if there {
			a.Number = 1
		}
	case c.Op == opIncrement:
		if !there {
			old.Value = []byte("0")
		}
		sum, err := decimal.Add(old.Value, c.By)
		switch {
		case errors.Is(err, decimal.ErrOverflow):
			a.Code = overflow
		case err != nil:
			a.Code = notNumber
		default:
			m.keys[at] = record{index, old.Expires, strconv.AppendInt(nil, sum, 10)}
			a.Number = uint64(sum)
		}
	}
	m.calls[c.CallID] = a
	return a
}

// dump returns all records of an FSM.
func dump(t *rapid.T, f *fsm) map[string]record {
	all := map[string]record{}
	want := newUsage()
	content := f.store.Load().freeze()
	defer content.release()
	err := content.read(func(content []byte) error {
		for e := range entriesOf(bytes.Clone(content)) {
			all[string(e.path)] = e.record
			at, key, _ := split(e.path)
			want.applied(CallID{}, at, capability.KeySize(key, len(e.Value)))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := f.usage(); got.total != want.total || !maps.Equal(got.used, want.used) {
		t.Errorf("%d bytes are counted, %v, but the store has %d, %v", got.total, got.used, want.total, want.used)
	}
	return all
}

func sameRecords(a, b map[string]record) bool {
	return maps.EqualFunc(a, b, func(a, b record) bool {
		return a.Revision == b.Revision && a.Expires == b.Expires && bytes.Equal(a.Value, b.Value)
	})
}

// commands generates commands with increasing times. Some of them are repeated.
func commands(t *rapid.T, now int64) []command {
	keys := rapid.SampledFrom([]string{"a", "aa", "b", "a\x00", "é"})
	var all []command
	for n := range rapid.IntRange(1, 40).Draw(t, "commands") {
		if n > 0 && rapid.IntRange(0, 5).Draw(t, "again") == 0 {
			again := all[rapid.IntRange(0, n-1).Draw(t, "which")]
			again.Now = now
			all = append(all, again)
			continue
		}
		now += rapid.Int64Range(0, int64(time.Second)).Draw(t, "pause")
		c := command{
			Op:     rapid.SampledFrom([]operation{opSet, opSet, opDelete, opIncrement, opSweep}).Draw(t, "operation"),
			CallID: NewCallID(), Now: now,
		}
		if c.Op == opSweep {
			c.CallID = CallID{}
			c.Limit = 1000
			all = append(all, c)
			continue
		}
		c.Provider = rapid.SampledFrom([]string{"p", "pp"}).Draw(t, "provider")
		c.Bucket = rapid.SampledFrom([]string{"b", "bb"}).Draw(t, "bucket")
		c.Key = keys.Draw(t, "key")
		if c.Op != opIncrement && rapid.Bool().Draw(t, "conditional") {
			r := rapid.Uint64Range(0, 41).Draw(t, "revision")
			c.IfRevision = &r
		}
		switch c.Op {
		case opSet:
			c.TTL = rapid.SampledFrom([]time.Duration{0, 1, time.Second, 3 * time.Second, math.MaxInt64}).Draw(t, "ttl")
			c.Value = []byte(rapid.SampledFrom([]string{"", "x", "1", "9223372036854775807"}).Draw(t, "value"))
		case opIncrement:
			c.By = rapid.SampledFrom([]int64{1, -1, math.MaxInt64, math.MinInt64}).Draw(t, "by")
		}
		all = append(all, c)
	}
	return all
}

func TestStateMachineMatchesTheModel(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		f := emptyFSM(t, dir)
		defer shut(f)
		m := &model{keys: map[string]record{}, calls: map[CallID]answer{}}
		all := commands(rt, time.Now().UnixNano())
		for done := 0; done < len(all); {
			batch := all[done : done+rapid.IntRange(1, len(all)-done).Draw(rt, "batch")]
			var logs []*raft.Log
			var want []answer
			for n, c := range batch {
				index := uint64(done + n + 1)
				logs = append(logs, &raft.Log{Index: index, Type: raft.LogCommand, Data: c.encode()})
				want = append(want, m.apply(c, index))
			}
			for n, got := range f.ApplyBatch(logs) {
				if got != want[n] {
					rt.Fatalf("command %d, %+v: %+v, want %+v", done+n, batch[n], got, want[n])
				}
			}
			done += len(batch)
		}
		if got := dump(rt, f); !sameRecords(got, m.keys) {
			rt.Fatalf("the store has %+v, want %+v", got, m.keys)
		}
	})
}

type memorySink struct {
	bytes.Buffer
	canceled bool
}

func (*memorySink) ID() string      { return "" }
func (*memorySink) Close() error    { return nil }
func (s *memorySink) Cancel() error { s.canceled = true; return nil }

func snapshotOf(t testing.TB, f *fsm) []byte {
	t.Helper()
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	var sink memorySink
	if err := s.Persist(&sink); err != nil || sink.canceled {
		t.Fatal(err)
	}
	return sink.Bytes()
}

func TestRestoredSnapshotIsTheSameState(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		f, g := emptyFSM(t, dir), emptyFSM(t, dir)
		defer shut(f)
		defer shut(g)
		all := commands(rt, time.Now().UnixNano())
		cut := rapid.IntRange(0, len(all)).Draw(rt, "snapshot after")
		apply := func(f *fsm, from int, all []command) (answers []any) {
			for n, c := range all {
				entry := &raft.Log{Index: uint64(from + n + 1), Type: raft.LogCommand, Data: c.encode()}
				answers = append(answers, f.Apply(entry))
			}
			return answers
		}
		apply(f, 0, all[:cut])
		apply(g, 0, commands(rt, 0)) // replaced by the snapshot
		taken := snapshotOf(t, f)
		if err := g.Restore(io.NopCloser(bytes.NewReader(taken))); err != nil {
			rt.Fatal(err)
		}
		if !bytes.Equal(snapshotOf(t, g), taken) {
			rt.Fatal("the snapshot of the restored state differs")
		}
		// Both must treat further commands alike, including repetitions.
		again := slices.Concat(all[:cut], all[cut:])
		if a, b := apply(f, cut, again), apply(g, cut, again); !slices.Equal(a, b) {
			rt.Fatalf("after the restore, one answers %v and the other %v", a, b)
		}
		if !sameRecords(dump(rt, f), dump(rt, g)) {
			rt.Fatal("after the restore, the states differ")
		}
	})
}

func TestDamagedSnapshotChangesNothing(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	for i := range 10 {
		c := command{Op: opSet, CallID: NewCallID(), Provider: "p", Bucket: "b", Key: strconv.Itoa(i), Value: []byte("v")}
		f.Apply(&raft.Log{Index: uint64(i + 1), Type: raft.LogCommand, Data: c.encode()})
	}
	whole := snapshotOf(t, f)
	for cut := range len(whole) - 8 { // data format 3 ends before the index
		if err := f.Restore(io.NopCloser(bytes.NewReader(whole[:cut]))); err == nil {
			t.Fatalf("a snapshot of %d bytes was accepted when truncated to %d", len(whole), cut)
		}
	}
	const callsAt, callSize = len(snapshotMagic) + 8 + 1, 16 + 4 + 1 + 8
	const entriesAt = callsAt + 10*callSize
	for name, harm := range map[string]func(raw []byte){
		"a later version":  func(raw []byte) { raw[len(snapshotMagic)-1]++ },
		"a repeated call":  func(raw []byte) { copy(raw[callsAt:], raw[callsAt+callSize:][:callSize]) },
		"an unknown entry": func(raw []byte) { raw[entriesAt]++ },
		"a malformed path": func(raw []byte) { raw[entriesAt+2] = 100 },
		"a missing entry":  func(raw []byte) { raw[len(raw)-8-1]++ },
		"a huge length":    func(raw []byte) { copy(raw[entriesAt+1:], binary.AppendUvarint(nil, math.MaxInt64)) },
	} {
		raw := bytes.Clone(whole)
		harm(raw)
		if err := f.Restore(io.NopCloser(bytes.NewReader(raw))); !errors.Is(err, errSnapshot) {
			t.Errorf("a snapshot with %s gives %v", name, err)
		}
	}
	if !bytes.Equal(snapshotOf(t, f), whole) {
		t.Error("the state has changed")
	}
}

func TestMalformedCommandChangesNothing(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	set := command{Op: opSet, Provider: "p", Bucket: "b", Key: "k"}
	f.Apply(&raft.Log{Index: 1, Data: set.encode()})
	set.Value = make([]byte, capability.MaxValue+1)
	del := (&command{Op: opDelete, Provider: "p", Bucket: "b", Key: "k", IfRevision: new(uint64(1))}).encode()
	for n, raw := range [][]byte{
		slices.Concat([]byte{commandVersion + 1}, del[1:]), del[:len(del)-1], slices.Concat(del, []byte{0}), set.encode(),
	} {
		if a := f.Apply(&raft.Log{Index: uint64(2 + n), Data: raw}); a != (answer{Code: refused}) {
			t.Errorf("the answer to command %d is %+v", n, a)
		}
	}
	if a := f.Apply(&raft.Log{Index: 9, Data: del}); a != (answer{Number: 1}) {
		t.Errorf("the answer to the intact command is %+v", a)
	}
}

func TestReusedCallIDIsRejected(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	c := command{Op: opSet, CallID: NewCallID(), Provider: "p", Bucket: "b", Key: "k", Value: []byte("v")}
	f.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Data: c.encode()})
	c.Key = "other"
	if a := f.Apply(&raft.Log{Index: 2, Type: raft.LogCommand, Data: c.encode()}); a != (answer{Code: otherCall}) {
		t.Errorf("the answer is %+v", a)
	}
}

func TestOnlyTheNewestCallsAreRemembered(t *testing.T) {
	c := newCalls(4)
	var ids []CallID
	for n := range 10 {
		id := NewCallID()
		ids = append(ids, id)
		c.add(call{ID: id, Answer: answer{Number: uint64(n)}})
		c.add(call{Answer: answer{Number: 100}}) // a call without an id
	}
	for n, id := range ids {
		got, ok := c.find(id)
		if ok != (n >= 6) || ok && got.Answer.Number != uint64(n) {
			t.Errorf("call %d: remembered %t, %+v", n, ok, got)
		}
	}
	var order []uint64
	for _, one := range c.all() {
		order = append(order, one.Answer.Number)
	}
	if len(c.at) != 4 || !slices.Equal(order, []uint64{6, 7, 8, 9}) {
		t.Errorf("%d calls are indexed, in the order %v", len(c.at), order)
	}
}

// Concurrent commands may arrive out of order, and clocks may be set back.
func TestSmallStepsBackInTimeAreIgnored(t *testing.T) {
	s := int64(time.Second)
	for _, test := range []struct{ newest, now, want int64 }{
		{10 * s, 10*s - 1, 10 * s}, {10 * s, 9 * s, 10 * s}, {10 * s, 9*s - 1, 9*s - 1},
		{10 * s, 11 * s, 11 * s}, {0, 5 * s, 5 * s},
	} {
		if got := reading(test.newest, test.now); got != test.want {
			t.Errorf("after %d, reading %d gives %d, want %d", test.newest, test.now, got, test.want)
		}
	}
}

func TestBrokenStoreRejectsCommands(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	if err := f.Close(); err != nil { // every write fails, as on a full disk
		t.Fatal(err)
	}
	c := command{Op: opSet, Provider: "p", Bucket: "b", Key: "k"}
	for range 2 {
		if a := f.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Data: c.encode()}); a != (answer{Code: storeBroke}) {
			t.Errorf("the answer is %+v", a)
		}
	}
	select {
	case <-f.broke:
	default:
		t.Error("the failure is not reported")
	}
	if _, err := f.Snapshot(); err == nil {
		t.Error("a snapshot of a broken store was taken")
	}
}

func TestCommandsSurviveEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, c := range commands(t, 0) {
			got, err := decode(c.encode())
			if err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
			same := got.CallID == c.CallID && got.Key == c.Key && bytes.Equal(got.Value, c.Value)
			if !same || !bytes.Equal(got.encode(), c.encode()) {
				t.Fatalf("%+v became %+v", c, got)
			}
		}
	})
}

func FuzzCommand(f *testing.F) {
	seven := uint64(7)
	for _, c := range []command{
		{Op: opSet, Provider: "p", Bucket: "b", Key: "k", TTL: time.Second, IfRevision: &seven, Value: []byte("v")},
		{Op: opDelete, Provider: "p", Bucket: "b", Key: "k"},
		{Op: opIncrement, Provider: "p", Bucket: "b", Key: "k", By: -5},
		{Op: opSweep, Limit: 3},
	} {
		f.Add(c.encode())
	}
	f.Add([]byte{})
	f.Add([]byte{commandVersion + 1, byte(opSet)})
	state := emptyFSM(f, f.TempDir())
	f.Cleanup(func() { _ = state.Close() })
	index := uint64(0)
	f.Fuzz(func(t *testing.T, raw []byte) {
		index++
		c, err := decode(raw)
		a, ok := state.Apply(&raft.Log{Index: index, Type: raft.LogCommand, Data: raw}).(answer)
		if !ok || (err != nil) != (a.Code == refused) || a.Code == storeBroke {
			t.Fatalf("%x was decoded as %+v, %v, and answered with %+v", raw, c, err, a)
		}
		if err == nil && (len(c.Key) > capability.MaxKey || len(c.Value) > capability.MaxValue) {
			t.Errorf("a key of %d bytes, a value of %d", len(c.Key), len(c.Value))
		}
	})
}

func FuzzSnapshot(f *testing.F) {
	state := emptyFSM(f, f.TempDir())
	f.Cleanup(func() { _ = state.Close() })
	f.Add(snapshotOf(f, state))
	c := command{Op: opSet, CallID: NewCallID(), Provider: "p", Bucket: "b", Key: "k", TTL: time.Hour, Value: []byte("v")}
	state.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Data: c.encode()})
	f.Add(snapshotOf(f, state))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if err := state.Restore(io.NopCloser(bytes.NewReader(raw))); err != nil {
			return
		}
		_ = snapshotOf(t, state)
	})
}

func TestKeysAreNotSweptByAClockThatOthersContradict(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	c := command{Op: opSet, CallID: NewCallID(), Key: "k", Now: time.Now().Add(-2 * time.Hour).UnixNano(), TTL: time.Hour}
	f.Apply(&raft.Log{Index: 1, Data: c.encode()})
	for host, want := range map[*clock.Clock]bool{
		clock.New(): false, clocktest.Ahead(2 * time.Hour): false, clocktest.Ahead(time.Minute): false, clocktest.Ahead(0): true,
	} {
		f.host = host
		if expired := f.expiredKeys(); expired != want {
			t.Errorf("with the confirmed time %s, the key is swept: %t", host.Limit(time.Now()), expired)
		}
	}
}

func TestSnapshotWithTooManyCallsIsRefused(t *testing.T) {
	count := bufio.NewReader(bytes.NewReader(binary.AppendUvarint(nil, maxCalls+1)))
	if err := new(fsm).readCalls(count); !errors.Is(err, errSnapshot) {
		t.Errorf("got %v", err)
	}
}

package replica

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

const (
	testKeys  = 60 // they fill several pages
	victimKey = "key-30"
)

func valueOf(key string) string { return fmt.Sprintf("value of %-200s", key) }

// harms are things that happen to the file of a running store. Each gets the file's content, and
// the content before the last write of victimKey.
var harms = map[string]func(now, before []byte) []byte{
	"changed value": func(now, _ []byte) []byte { return bytes.ReplaceAll(now, []byte("of key-30"), []byte("of key-31")) },
	"changed key":   func(now, _ []byte) []byte { return bytes.ReplaceAll(now, []byte("bkey-30"), []byte("bkey-3!")) },
	"moved pages":   func(now, _ []byte) []byte { return slices.Concat(now[pageSize:], now[:pageSize]) },
	"zeroes":        func(now, _ []byte) []byte { return make([]byte, len(now)) },
	"cut file":      func(now, _ []byte) []byte { return now[:10] },
	"lost write":    func(_, before []byte) []byte { return before },
}

// harm fills the store of an FSM through write, and then changes its file.
func harm(t *testing.T, f *fsm, how string, write func(key, value string)) {
	t.Helper()
	write(victimKey, "outdated")
	for n := range testKeys {
		if key := fmt.Sprintf("key-%02d", n); key != victimKey {
			write(key, valueOf(key))
		}
	}
	name := f.store.Load().file.file.Name()
	before, err := os.ReadFile(name)
	must(t, err)
	write(victimKey, valueOf(victimKey))
	now, err := os.ReadFile(name)
	must(t, err)
	must(t, os.WriteFile(name, harms[how](now, before), 0o600))
}

func TestDamageBreaksTheState(t *testing.T) {
	apply := func(f *fsm, c command) any {
		c.Provider, c.Bucket = "kv", "b"
		return f.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Data: c.encode()})
	}
	uses := map[string]func(*fsm) (refused bool){
		"get": func(f *fsm) bool {
			return f.view(func(w *working) error { _, err := w.get(path("kv", "b", victimKey)); return err }) != nil
		},
		"list": func(f *fsm) bool {
			return f.view(func(w *working) error { return w.scan(nil, func([]byte, int64) bool { return true }) }) != nil
		},
		"write": func(f *fsm) bool {
			return apply(f, command{Op: opSet, Key: victimKey, IfRevision: new(uint64)}) == answer{Code: storeBroke}
		},
		"snapshot": func(f *fsm) bool {
			s, err := f.Snapshot()
			var sink memorySink
			return err == nil && s.Persist(&sink) != nil && sink.canceled
		},
	}
	for how := range harms {
		for name, use := range uses {
			t.Run(how+"/"+name, func(t *testing.T) {
				f := emptyFSM(t, t.TempDir())
				defer shut(f)
				harm(t, f, how, func(key, value string) { apply(f, command{Op: opSet, Key: key, Value: []byte(value)}) })
				if !use(f) {
					t.Error("the damage was not noticed")
				}
				if found := f.damage.Open(); !f.isBroken() || len(found) != 1 || found[0].State != damage.Found {
					t.Errorf("broken: %t; findings: %+v", f.isBroken(), found)
				}
				if f.view(func(*working) error { return nil }) == nil {
					t.Error("the store is still read")
				}
			})
		}
	}
}

func TestDamagedStoreOfALeaderIsRebuilt(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(context.Context, *node) error{
		"get": func(ctx context.Context, n *node) error {
			_, err := n.Store("kv", capability.DefaultQuota).Get(ctx, "b", victimKey)
			return err
		},
		"backup": func(ctx context.Context, n *node) error {
			return n.Export(ctx, func(_, _, key string, value []byte, _ time.Time) error {
				if string(value) != valueOf(key) {
					return fmt.Errorf("%s was exported as %q", key, value)
				}
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := founded(t, 1)
			n, kv := c.leader(), anywhere{c, "kv", capability.DefaultQuota}
			findings := n.Damage().Watch()
			harm(t, n.Current().State, "changed value", func(key, value string) { put(t, kv, key, value) })
			if e := capability.FromError(use(t.Context(), n)); e == nil || e.Status != capability.Unavailable {
				t.Errorf("the call returned %v", e)
			}
			wantValue(t, kv, victimKey, valueOf(victimKey))
			must(t, use(t.Context(), n))
			if got := findings(); len(got) != 1 || got[0].Part != workingPart || got[0].State != damage.Healed {
				t.Errorf("the findings are %+v", got)
			}
		})
	}
}

// A snapshot replaces the log, from which the store could be rebuilt.
func TestStoreThatLacksABlockWritesNoSnapshot(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	w := f.store.Load()
	for _, key := range []string{"a", "b", "c"} {
		store(t, w, key, &record{Value: make([]byte, pageSize)})
	}
	w.blocks = w.blocks[1:]
	s, err := f.Snapshot()
	must(t, err)
	defer s.Release()
	var sink memorySink
	if err := s.Persist(&sink); err == nil || !sink.canceled {
		t.Errorf("got %v; canceled: %t", err, sink.canceled)
	}
}

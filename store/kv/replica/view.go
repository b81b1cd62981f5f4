package replica

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// View is this node's copy of the keys at one moment, with their history. It delays no writes, but
// the store's file may grow to twice its size until the view is closed.
type View struct {
	of       *fsm
	keys     *frozen
	founding uint64
	index    uint64 // of the last command
	newest   int64  // its time
	history  *history.Log
	fill     func(context.Context) error // gets what the history lacks from other replicas
}

// Key is a key of a [View].
type Key struct {
	Provider, Bucket, Name string
	// Revision is 0 if the key was deleted.
	Revision uint64
	// Expires is in Unix nanoseconds, or 0 for never. A view has expired keys until they are
	// removed.
	Expires int64
	// Value is valid until the function that gets it returns.
	Value []byte
	// Written is when it got that value, in Unix nanoseconds. Only [View.Changes] sets it.
	Written int64
}

// In returns the key's bucket.
func (k Key) In() history.Key { return history.Key{Provider: k.Provider, Name: k.Bucket} }

// Counted returns how many bytes the key counts against quotas.
func (k Key) Counted() int64 {
	return capability.KeySize(k.Name, len(k.Value)) + weightOf(k.Provider, k.Value).Counted
}

func (k Key) path() []byte { return path(k.Provider, k.Bucket, k.Name) }

// Digest returns the key's share of [View.Digest].
func (k Key) Digest() uint64 {
	return digestOf(appendEntry(nil, k.path(), record{k.Revision, k.Expires, k.Value}))
}

// View returns the keys with all writes that were acknowledged before the call, whether this node
// leads or not. The caller must close it.
func (g *Group) View(ctx context.Context) (*View, error) {
	// CaughtUp doesn't wait for a state that returns 0. A log's first entry is never a command.
	s, err := g.CaughtUp(ctx, func(f *fsm) uint64 { return max(1, f.past.applied.Load()) })
	if err != nil {
		return nil, err
	}
	return s.State.openView(s.Generation, g.keeper(s).Fill)
}

func (f *fsm) openView(founding uint64, fill func(context.Context) error) (v *View, err error) {
	f.applying.Lock()
	defer f.applying.Unlock()
	err = f.view(func(w *working) error {
		v = &View{f, w.freeze(), founding, f.past.applied.Load(), f.clock.Load(), f.past.log.Load(), fill}
		return nil
	})
	return v, err
}

// Mark is a place in the history: an entry in the log of a founding.
type Mark struct{ Founding, Index uint64 }

// Mark returns the view's place.
func (v *View) Mark() Mark { return Mark{v.founding, v.index} }

// Newest returns the time of the view's last write.
func (v *View) Newest() time.Time { return time.Unix(0, v.newest) }

// Reach returns that of the history.
func (v *View) Reach() history.Reach { return v.history.Reach() }

// Digest returns the sum of the digests of all keys. Voters with the same keys have the same sum.
func (v *View) Digest() uint64 { return v.keys.digest }

// All calls each for all keys.
func (v *View) All(each func(Key) error) error {
	return v.of.checked(v.keys.read(func(content []byte) error {
		for e := range entriesOf(content) {
			if err := each(keyOf(e.path, e.record)); err != nil {
				return err
			}
		}
		return nil
	}))
}

// Select calls each for the keys of some buckets, in order. It reads hardly any other keys.
func (v *View) Select(wanted func(history.Key) bool, each func(Key) error) (err error) {
	bucketOf := func(b *block) history.Key { return keyOf([]byte(b.first), record{}).In() }
	var content []byte
	for n, b := range v.keys.blocks {
		if in := bucketOf(b); n+1 < len(v.keys.blocks) && bucketOf(v.keys.blocks[n+1]) == in && !wanted(in) {
			continue
		}
		if content, err = v.keys.file.read(b, content); err != nil {
			return v.of.checked(err)
		}
		for e := range entriesOf(content) {
			if k := keyOf(e.path, e.record); wanted(k.In()) {
				if err := each(k); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// Find returns the key with the name of another one. It has the revision 0 if the view lacks it.
func (v *View) Find(k Key) (Key, error) { return v.find(k.path()) }

func (v *View) find(path []byte) (Key, error) {
	s, err := (&working{file: v.keys.file, blocks: v.keys.blocks}).find(path)
	return keyOf(path, s.record), v.of.checked(err)
}

// Close ends the view. A second call does nothing.
func (v *View) Close() { v.keys.release() }

func keyOf(path []byte, r record) Key {
	in, name, _ := split(path) // paths are checked before they are stored
	return Key{Provider: in.provider, Bucket: in.bucket, Name: name, Revision: r.Revision, Expires: r.Expires, Value: r.Value}
}

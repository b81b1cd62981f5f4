package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// diary is a view of one key, which knows when it has got each value.
type diary struct {
	counter

	writes []kv.Key
}

func (d diary) Mark() kv.Mark     { return kv.Mark{Index: uint64(len(d.writes))} }
func (d diary) Newest() time.Time { return time.Unix(0, d.Written) }

func (d diary) Changes(_ context.Context, after kv.Mark, each func(kv.Key) error) (err error) {
	for _, k := range d.writes[after.Index:] {
		err = errors.Join(err, each(k))
	}
	return err
}

func TestKeysStopAtTheTimeAndTheEndLeavesOutWhatCameDuringTheLastEntry(t *testing.T) {
	c, d, busy := newWorld(t), diary{}, false
	write := func() {
		*c.clock = c.clock.Add(time.Second)
		d.counter = counter{Provider: "kv", Bucket: "b", Name: "n", Revision: 1, Written: c.now().UnixNano()}
		d.Value = fmt.Append(nil, len(d.writes)+1)
		d.writes = append(d.writes, kv.Key(d.counter))
	}
	c.w.cfg.Keys = func(context.Context) (KeyView, error) {
		if busy {
			write()
		}
		return d, nil
	}
	c.commits++
	write()
	c.must(c.round(interval))
	write()
	between := c.now()
	write()
	busy = true
	c.must(c.round(interval))
	c.has(between, "2 1")
	if result := c.has(time.Time{}, "3 1"); result.Lacks != "" {
		t.Error(result.Lacks)
	}
	busy = false
	c.must(c.round(interval))
	c.has(time.Time{}, "4 1")
	defer c.unchanged()()
	c.must(c.round(interval))
}

// A video held back all small blobs, and an overwritten one came back as neither version.
func TestLargeBlobsHoldBackNothingAndTheRestoreNamesTheLastCompleteMoment(t *testing.T) {
	a := newAlbum(t)
	a.put("0", "old")
	a.must(a.round(time.Second))
	complete, want := a.now(), map[string]string{"small": "new"}
	slow, release := io.Pipe()
	defer release.Close()
	for n := range 10 {
		want[fmt.Sprint(n)] = "omitted"
		a.putFrom(fmt.Sprint(n), strings.Repeat("v", 2<<20+n), func() io.Reader { return slow })
	}
	a.put("small", "new")
	*a.clock = a.clock.Add(interval)
	a.wantError(a.w.catchUp(t.Context()), "still being copied")
	for a.shelf().stored[hashOf("new")] == nil {
		<-a.w.blobs.progressed
	}
	want["0"] = "old"
	a.want(time.Time{}, want)
	q := Query{Storage: a.server.Storage, Keys: []age.Identity{a.key}, Dir: t.TempDir()}
	result, err := Read(t.Context(), q, io.Discard)
	if a.must(err); result.Lacks == "" || !result.Complete.Equal(complete) || !a.w.good.Equal(complete) {
		t.Errorf("got %+v, and the writer says %s; want %s", result, a.w.good, complete)
	}
	q.Complete = true
	if result, err = Read(t.Context(), q, io.Discard); err != nil || result.Lacks != "" || !result.At.Equal(complete) {
		t.Errorf("got %+v, %v", result, err)
	}
}

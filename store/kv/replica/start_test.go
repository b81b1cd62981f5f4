package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
)

// BenchmarkStart starts three nodes in this process that have a million keys and a full-grown log,
// and reads a key. It is quick to prepare, because most keys don't pass through the log.
func BenchmarkStart(b *testing.B) {
	const keys = 1_000_000
	key, value := func(n int) string { return fmt.Sprintf("key-%012d", n) }, make([]byte, 100)
	filled := append([]byte(snapshotMagic), make([]byte, 8+1)...) // no clock and no calls
	for n := range keys {
		filled = appendEntry(filled, path("kv", "b", key(n)), record{Revision: 1, Value: value})
	}
	filled = binary.BigEndian.AppendUint64(append(filled, 0), keys)

	c := founded(b, 3)
	kv := anywhere{c, "kv", capability.DefaultQuota}
	c.applied(put(b, kv, "first", ""))
	for _, n := range c.all() {
		must(b, n.Current().State.Restore(io.NopCloser(bytes.NewReader(filled))))
	}
	leader := c.leader().Current().Raft
	var writes errgroup.Group
	writes.SetLimit(256)
	for range 2*snapshotChanges - 1000 { // a snapshot keeps the first half in the log
		set := command{Op: opSet, CallID: NewCallID(), Provider: "kv", Bucket: "b", Key: key(rand.IntN(keys)), Value: value}
		writes.Go(func() error { return leader.Apply(set.encode(), 0).Error() })
	}
	must(b, writes.Wait())
	c.applied(leader.LastIndex())
	for _, n := range c.all() {
		waitFor(b, "a snapshot of the keys", func() string {
			if all, err := n.Current().Snapshots.List(); err != nil || len(all) < 2 {
				return fmt.Sprint("none, ", err)
			}
			return ""
		})
	}

	var used time.Duration
	for b.Loop() {
		b.StopTimer()
		left := map[string]string{}
		for _, n := range c.all() {
			left[n.id] = c.kill(n)
		}
		before := cpuTime(b)
		b.StartTimer()
		for id, dir := range left {
			c.start(id, dir)
		}
		wantValue(b, kv, key(keys-1), string(value))
		used += cpuTime(b) - before
	}
	b.ReportMetric(used.Seconds()/float64(3*b.N), "cpu-s/node")
}

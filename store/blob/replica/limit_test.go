package replica

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestHistoryInS3KeepsItsLimitAtTheCostOfTheBusiestApp(t *testing.T) {
	t.Parallel()
	const size = 100_000
	b, first := newBucket(t), blobtest.Content(1, size)
	c, nodes := evictedIn(t, b, 3, 0, photo)
	c.delete(nodes[0], "a")
	blobtest.Put(t, nodes[0].blobs(), "busy", "kept", first)
	for more := range 8 {
		blobtest.Put(t, nodes[0].blobs(), "busy", "file", blobtest.Content(1, size+more))
		c.must(nodes[0].Gather(t.Context())) // a write needs only two voters
	}
	for number, n := range nodes {
		c.rounds(enoughRounds, nodes...)
		b.want(9) // until all voters know the limit
		n.spare.Store(int64(number) << 20)
		n.historyLimit.Store(5 * size / 2)
		_, err := n.keeper.pass(t.Context())
		c.must(err)
	}
	c.rounds(2*enoughRounds, nodes...)
	b.want(5) // two are current, two were replaced last, and one is the neighbour's
	u := c.status(nodes[0]).GetUse()
	if u.GetHistoryBytes()/size != 2 || u.GetLargestApp() != "busy" || u.GetCompleteSince() == nil {
		t.Errorf("the status is %v", u)
	}
	if apps, err := nodes[0].Shortened(); len(apps) != 1 || apps["busy"].IsZero() {
		t.Errorf("the history is shortened for %v, %v", apps, err)
	}
	c.sweepNow(nodes...)
	if left := c.evict(nodes...); left != 0 {
		t.Errorf("%d files stay on the disks instead", left)
	}
	c.must(c.leaderFirst(nodes)[0].link(t.Context(), photo))
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
	blobtest.Want(t, nodes[0].blobs(), "busy", "kept", first)
}

func TestOnlySteadyChangesCountAsGrowth(t *testing.T) {
	now := time.Now()
	deleted := []*formerContent{{size: 1 << 40, written: now.Add(time.Hour).Unix()}}
	if got := weeklyGrowth(deleted, now); got != 0 {
		t.Errorf("one deletion counts as %d bytes a week", got)
	}
	for ago := range int64(1000) {
		deleted = append(deleted, &formerContent{size: 1 << 20, written: now.Unix() - ago})
	}
	if got := weeklyGrowth(deleted, now) >> 30; got != 590 {
		t.Errorf("1 MiB a second counts as %d GiB a week", got)
	}
}

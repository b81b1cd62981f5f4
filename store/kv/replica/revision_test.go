package replica

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The survivor's log lacks the last writes. Their revisions were once given to the next writes, so
// that a compare-and-swap for a lost value succeeded.
func TestRecoveryRepeatsNoRevision(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	kv := anywhere{c, "kv", capability.DefaultQuota}
	kept := put(t, kv, "kept", "v")
	dir := c.leader().dir
	shorter := c.kill(c.leader())
	c.start("n0", dir)
	var lost uint64
	for range 10 {
		lost = put(t, kv, "lock", "lost")
	}
	c.kill(c.leader())

	survivor := c.start("n0", shorter)
	c.follow(c.group(2, "n0", survivor, c.start("n1", t.TempDir())))
	c.settled(c.all()...)
	if next := put(t, kv, "lock", "new"); next <= lost || next >= 1<<53 {
		t.Errorf("revision %d follows the lost %d", next, lost)
	}
	if e, err := kv.Get(t.Context(), "b", "kept"); err != nil || e.Revision != kept {
		t.Errorf("a key went from revision %d to %d, %v", kept, e.Revision, err)
	}
}

func TestFoundingSkipsAheadWhateverTheClockSays(t *testing.T) {
	for _, test := range []struct {
		last  uint64
		clock int64
		want  uint64
	}{{1, 5000, 5000}, {5000, 5000, 5000 + clockMargin}, {5000, -1, 5000 + clockMargin}} {
		if got := foundingIndex(test.last, time.UnixMicro(test.clock)); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

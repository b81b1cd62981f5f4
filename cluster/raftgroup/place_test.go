package raftgroup

import (
	"os"
	"testing"
)

func TestDamagedPlaceIsRejected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, text := range []string{"", "{", `{"generation":0,"dir":"x"}`, `{"generation":1,"dir":"../x"}`} {
		if err := os.WriteFile(placePath(dir), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if p, _, err := readPlace(dir); err == nil {
			t.Errorf("%q was read as %+v", text, p)
		}
	}
}

func TestNodeNeverReturnsToAnEarlierFounding(t *testing.T) {
	t.Parallel()
	n := newNode(t, "a")
	n.join(t, founding(2, n.at))
	s := n.Current()
	for generation := range uint64(3) {
		n.join(t, founding(generation, n.at))
		if n.Current() != s {
			t.Fatalf("the node has left its seat for generation %d", generation)
		}
	}
}

func TestNewerPlaceCountsOnlyIfTheLeaderNamesIt(t *testing.T) {
	t.Parallel()
	n := newNode(t, "a")
	n.join(t, founding(1, n.at))
	newer := n.Current().place
	newer.Generation = 2
	must(t, writePlace(n.cfg.Dir, newer))
	for _, named := range []uint64{2, 1} {
		n.Follow(founding(named, n.at))
		if p, _, err := n.place(nil); err != nil || p.Generation != named {
			t.Errorf("the leader names generation %d, and a node that starts takes %+v, %v", named, p, err)
		}
	}
}

package replica

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestFormerVoterReleasesOnlyContentsThatOthersHave(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 1, 1)
	former, voter, content := nodes[0], nodes[1], blobtest.Content(1, 1<<20)
	blobtest.Put(t, former.blobs(), "b", "a", content)
	release := func(when string, stays bool, confirm func() error) {
		t.Helper()
		if err := former.Release(t.Context(), confirm); former.contents.Has(sha256.Sum256(content)) != stays {
			t.Fatalf("%s, the content should stay: %t (%v)", when, stays, err)
		}
	}
	complete := func() error { return voter.Complete(t.Context()) }
	voter.full.Store(true)
	c.follow(nodes, nil)
	c.follow(nodes[1:], nil)
	c.await("a pass", func() bool { return voter.Warnings() != nil })
	release("while the voter lacks it", true, complete)
	voter.full.Store(false)
	c.await("a complete copy", func() bool { return complete() == nil })
	release("after it was placed again", true, func() error { former.contents.Keep(sha256.Sum256(content)); return nil })
	release("after it was chosen again", true, func() error { c.follow(nodes[1:], nodes[:1]); return nil })
	c.follow(nodes[1:], nil)
	c.await("the deletion", func() bool {
		err := former.Release(t.Context(), complete)
		has, listErr := former.Leftover()
		return !has && errors.Join(err, listErr) == nil
	})
}

// After one failed fetch, a voter counted as complete, so the former voter deleted the last copy.
func TestOnlyAHolderWithTheContentsOfTheHistoryIsComplete(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 1)
	voter, n := nodes[0], nodes[1]
	lacks := func(what string) bool { return strings.Contains(fmt.Sprint(n.Complete(t.Context())), what) }
	blobtest.Put(t, voter.blobs(), "b", "a", photo)
	c.delete(voter, "a")
	if !lacks("fetching the contents of blobs") {
		t.Error("a node that holds no blobs vouches for them")
	}
	n.spare.Store(1 << 20)
	n.full.Store(true)
	c.follow(nodes[:1], nodes[1:])
	c.await("a refusal", func() bool { return lacks("fetching the contents of deleted blobs") })
	c.await("a refusal after the fetch", func() bool { return lacks("failed to fetch") })
	n.full.Store(false)
	c.await("a complete copy", func() bool { return n.Complete(t.Context()) == nil })
	if !n.has(photo) {
		t.Error("the node is complete without the content")
	}
}

// The new voter took the content for lost, because the former voter was away when it looked.
func TestContentOfTheHistoryIsOnlyLostIfTheFormerVoterLacksIt(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 1, 1)
	former, voter, lost := nodes[0], nodes[1], blobtest.Content(2, 1<<20)
	former.spare.Store(1 << 30)
	voter.spare.Store(1 << 30)
	for key, content := range map[string][]byte{"kept": photo, "lost": lost} {
		blobtest.Put(t, former.blobs(), "b", key, content)
		c.delete(former, key)
	}
	c.must(os.Remove(former.path(lost)))
	c.must(voter.keeper.turn.take(t.Context()))
	c.follow(nodes, nil)
	c.follow(nodes[1:], nil)
	c.await("a sole voter", func() bool { return len(voter.cfg.Keys.Copy().GetVoterIds()) == 1 && voter.leads() })
	former.kill()
	voter.keeper.turn.give()
	c.await("the voter to give up", func() bool { return voter.Complete(t.Context()) == nil })
	if voter.Complete(t.Context(), former.id) == nil {
		t.Error("the voter is complete without an answer of the former voter")
	}
	voter.spare.Store(0) // as during a large upload
	c.must(voter.Complete(t.Context()))
	voter.spare.Store(1 << 30)
	c.start(former.id, former.dir).dead.Store(true) // gossip is late
	c.await("a complete copy", func() bool { return voter.Complete(t.Context(), former.id) == nil })
	if !voter.has(photo) {
		t.Error("the voter is complete without the content")
	}
}

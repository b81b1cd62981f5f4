package replica

import (
	"crypto/sha256"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability/blob/blobtest"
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

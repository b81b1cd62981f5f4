//go:build all

package agent

import (
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
)

func TestModulesArePreparedWhenTheyAreDue(t *testing.T) {
	h := newHost(t, "a", nil, nil)
	here, missing := modulestore.Hash(h.push(actor(t))), modulestore.Sum([]byte("elsewhere"))
	p, now := newPreparer(h.Agent.modules), time.Now()
	due := func(after time.Duration) bool { return slices.Contains(p.due(now.Add(after)), here) }
	if ready := p.want([]modulestore.Hash{here, missing}); len(ready) > 0 || !due(0) || len(p.due(now)) != 1 {
		t.Errorf("at first, %v are ready and %v are due", ready, p.due(now))
	}
	p.failed[here] = now
	if due(time.Minute) || !due(prepareAgain) {
		t.Error("a failed module is not tried again after a while")
	}
	if err := p.prepare(t.Context(), here); err != nil {
		t.Fatal(err)
	}
	if ready := p.want([]modulestore.Hash{here}); !slices.Equal(ready, []string{string(here)}) || due(time.Minute) {
		t.Errorf("after the preparation, %v are ready", ready)
	}
	if !due(checkPrepared + time.Minute) {
		t.Error("its code is not loaded again, and would be deleted")
	}
	p.want(nil)
	p.due(now)
	if ready := p.want([]modulestore.Hash{here}); len(ready) > 0 {
		t.Error("it is ready although nobody needed it meanwhile")
	}
}

//go:build all

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Usage is also available after a failover, and after the instance has ended.
func TestInstanceUsageIsVisibleFromAnyNode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader := c.Leader()
	if r := leader.CLI("node", "drain", leader.Name); r.Code != 0 { // the guest must run on another node
		t.Fatalf("drain: %v", r.Err())
	}
	started := leader.Run("--name", "spins", "--restart", "never", actor(t), "--", "spin")[0]
	var via *rig.Node // neither the guest's node nor the leader
	for _, n := range c.Followers() {
		if n.Name != started.NodeName {
			via = n
		}
	}
	used := func(args ...string) (u api.Usage, err error) {
		if args[0] == "inspect" {
			var i api.Instance
			err = via.TryJSON(&i, args...)
			return i.Usage, err
		}
		var all []api.Instance
		if err = via.TryJSON(&all, args...); err == nil && len(all) != 1 {
			err = fmt.Errorf("%d instances", len(all))
		}
		if err == nil {
			u = all[0].Usage
		}
		return u, err
	}
	// more waits until the reported usage exceeds than.
	more := func(than api.Usage, args ...string) (u api.Usage) {
		t.Helper()
		rig.Wait(t, fmt.Sprintf("%v to report more than %+v", args, than), 30*time.Second, func() (err error) {
			if u, err = used(args...); err != nil {
				return err
			}
			if u.CPUSeconds <= than.CPUSeconds || u.Fuel <= than.Fuel || u.MemoryBytes == 0 || u.MemoryPeakBytes < u.MemoryBytes {
				return fmt.Errorf("usage is %+v", u)
			}
			return nil
		})
		return u
	}
	listed := more(api.Usage{}, "ps")
	seen := more(listed, "inspect", "spins") // gets the usage from the guest's node
	seen = more(seen, "inspect", "spins")
	rig.Wait(t, "the current CPU usage", 30*time.Second, func() error {
		u, err := used("ps", "--sort", "cpu")
		if err == nil && (u.CPUUsedCores <= 0 || u.CPUUsedCores > 1) {
			err = fmt.Errorf("%v cores", u.CPUUsedCores)
		}
		return err
	})
	leader.Kill()
	seen = more(seen, "ps")
	if r := via.CLI("stop", "spins"); r.Code != 0 {
		t.Fatalf("stop: %v", r.Err())
	}
	last, err := used("inspect", "spins")
	if err != nil || last.CPUSeconds < seen.CPUSeconds || last.Fuel < seen.Fuel || last.MemoryBytes != 0 ||
		last.CPUUsedCores != 0 || last.MemoryPeakBytes < seen.MemoryBytes {
		t.Errorf("after the stop: %+v (%v), before: %+v", last, err, seen)
	}
	if listed, err := used("ps", "-a"); err != nil || listed != last {
		t.Errorf("ps reports %+v (%v), inspect %+v", listed, err, last)
	}
}

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// bothRun is a violation that only updates can cause.
const bothRun = "an instance runs beside the one that replaces it"

// update replaces an instance by a new one, like `wasmatrix update`. The client may give up at any
// point; then either the old instance or the new one must remain. The next update continues from
// there.
func (c *user) update(random *rand.Rand, via *node, which int, timeout time.Duration) {
	old, next := c.newest(c.mine[which]), newID(random)
	replaces := append([]string{old}, c.replaced[old]...)
	ended := c.sim.history.Invoke(chaos.Event{What: chaos.Run, Via: via.name, Instance: next, Policy: "always"})
	control, on := pb.NewControlPlaneServiceClient(c.sim.ask(via)), ""
	attempts, ran := 0, false
	phase, err := c.attempt(random, timeout, func(ctx context.Context) error {
		attempts++
		spec := c.spec("always")
		spec.Replaces, spec.Previous = replaces, c.spec("always")
		resp, err := control.StartInstance(ctx, &pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{next}})
		if err != nil {
			return err
		}
		if len(resp.GetInstances()) == 0 {
			return rpc.Errorf(rpc.Code(resp.GetFailures()[0].GetErrorCode()), "%s", resp.GetFailures()[0].GetMessage())
		}
		started := resp.GetInstances()[0]
		on, ran = started.GetNodeName(), ran || started.GetStartedAt() != nil
		return c.gone(ctx, control, replaces)
	})
	if phase == chaos.Failed && attempts > 1 { // an earlier attempt may have started it
		phase = chaos.Unknown
	}
	ended(phase, on, err)
	if phase == chaos.Failed {
		return
	}
	for _, id := range replaces {
		c.sim.noteUpdate(id, next)
		c.sim.history.Invoke(chaos.Event{What: chaos.Stop, Via: via.name, Instance: id})(phase, "", err)
	}
	c.mine = append(c.mine, next)
	if phase == chaos.OK {
		c.mine = slices.DeleteFunc(c.mine, func(id string) bool { return slices.Contains(replaces, id) })
		return
	}
	c.replaced[next] = replaces
	c.ran[next] = ran
}

// stopReplaced notes that the stop of an instance that ran also stops those that it was to replace.
func (c *user) stopReplaced(via *node, id string) {
	if !c.ran[id] {
		return
	}
	for _, old := range c.replaced[id] {
		c.sim.history.Invoke(chaos.Event{What: chaos.Stop, Via: via.name, Instance: old})(chaos.OK, "", nil)
	}
}

// newest returns the instance that may have replaced another one, or that one.
func (c *user) newest(id string) string {
	for _, next := range c.mine {
		if slices.Contains(c.replaced[next], id) {
			return c.newest(next)
		}
	}
	return id
}

// gone returns an error that makes the client try again until all these instances are listed as
// ended. One that isn't listed may be on a node that is down and about to return.
func (c *user) gone(ctx context.Context, control pb.ControlPlaneServiceClient, ids []string) error {
	stream, err := control.ListInstances(ctx, &pb.ListInstancesRequest{Name: c.name(), All: true})
	if err != nil {
		return err
	}
	ended := map[string]bool{}
	err = pages(stream.Recv, func(p *pb.ListInstancesResponse) {
		for _, i := range p.GetInstances() {
			ended[i.GetInstanceId()] = !fact.Live(i.GetStatus())
		}
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		if !ended[id] {
			return rpc.Errorf(rpc.CommunicationFailure, "instance %s has not ended", id)
		}
	}
	return nil
}

func (s *Sim) noteUpdate(old, next string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.updated = append(s.updated, [2]string{old, next})
}

// unfinished returns the updates whose old and new instances both run.
func (s *Sim) unfinished(round int, seen map[string]chaos.Seen) (found []chaos.Violation) {
	runs := map[string]bool{}
	for _, n := range seen {
		for _, r := range n.Runs {
			runs[r.Instance] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.updated {
		if runs[u[0]] && runs[u[1]] {
			found = append(found, chaos.Violation{
				Round: round, Problem: bothRun, Instance: u[0], Details: fmt.Sprintf("%s and %s", u[0], u[1]),
			})
		}
	}
	return found
}

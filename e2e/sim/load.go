package sim

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// keeps is the maximum number of instances per client, and thinks the maximum pause between two
	// commands.
	keeps, thinks = 5, 800 * time.Millisecond
)

// load simulates clients. Each one starts and stops its own instances, so requests for an instance
// are ordered.
type load struct {
	sim      *Sim
	clients  []*user
	clerks   []*chaos.Clerk
	versions atomic.Int64 // the last one of any update
}

type user struct {
	*load

	number int
	mine   []string // instances that it may have started and not stopped
	// By id of an instance, those that it replaces and that may still run, and whether it ran itself.
	replaced map[string][]string
	ran      map[string]bool
}

func newLoad(s *Sim) *load {
	l := &load{sim: s}
	for i := range s.Clients {
		l.clients = append(l.clients, &user{load: l, number: i + 1, replaced: map[string][]string{}, ran: map[string]bool{}})
	}
	return l
}

// prepare starts what the clients of this schedule work with.
func (l *load) prepare(ctx context.Context) error {
	s := l.sim
	if s.Fleet {
		if err := l.startFleet(ctx, rand.New(rand.NewPCG(s.Seed, 0xf1ee7))); err != nil {
			return fmt.Errorf("start the fleet: %w", err)
		}
	}
	if s.Jobs {
		if err := l.startJobs(ctx, rand.New(rand.NewPCG(s.Seed, 0x10b5))); err != nil {
			return fmt.Errorf("start the jobs: %w", err)
		}
	}
	if s.Releases {
		if err := l.startApp(ctx, rand.New(rand.NewPCG(s.Seed, 0x57e9))); err != nil {
			return fmt.Errorf("prepare the app: %w", err)
		}
	}
	if s.Shape.Overlaps() {
		l.hireClerks()
	}
	return nil
}

// hireClerks adds clients that store secrets and releases.
func (l *load) hireClerks() {
	var conns []grpc.ClientConnInterface
	for _, n := range l.sim.nodes {
		conns = append(conns, l.sim.ask(n))
	}
	l.clerks = chaos.MetadataClerks(conns, l.sim.module, l.sim.stepModule, thinks)
}

func (l *load) auditClerks(ctx context.Context, round int) (found []chaos.Violation) {
	random := rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|0xc20000))
	for _, c := range l.clerks {
		found = append(found, c.Audit(ctx, round, settlesWithin, random)...)
	}
	return found
}

// during runs the clients until ctx is canceled, and waits for pending requests.
func (l *load) during(ctx context.Context, round int) {
	var work sync.WaitGroup
	for _, c := range l.clients {
		random := rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|uint64(c.number)))
		work.Go(func() { c.run(ctx, random) })
	}
	random := rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32))
	if random.IntN(2) == 0 {
		work.Go(func() { l.maintain(ctx, random) })
	}
	for n, c := range l.clerks {
		work.Go(func() { c.Work(ctx, rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|0xc10000|uint64(n)))) })
	}
	if l.sim.Fleet {
		work.Go(func() { l.updateFleet(ctx, rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|0xf1ee7))) })
	}
	if l.sim.Jobs {
		work.Go(func() { l.updateJobs(ctx, rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|0x10b5))) })
	}
	if l.sim.Copies {
		work.Go(func() { l.deployCopies(ctx, rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|0xc091e5))) })
	}
	if l.sim.Releases {
		work.Go(func() { l.deployApp(ctx, rand.New(rand.NewPCG(l.sim.Seed, uint64(round)<<32|0x57e9))) })
	}
	work.Wait()
}

func think(ctx context.Context, random *rand.Rand) bool {
	return sleep(ctx, time.Duration(random.Int64N(int64(thinks)))) == nil
}

func (l *load) any(random *rand.Rand) *node { return l.sim.nodes[random.IntN(len(l.sim.nodes))] }

func (c *user) run(ctx context.Context, random *rand.Rand) {
	for think(ctx, random) {
		policy, via := "always", c.any(random)
		if random.IntN(5) == 0 {
			policy = "never"
		}
		// Short timeouts produce requests that clients give up on.
		timeout := []time.Duration{2 * time.Second, 5 * time.Second, 10 * time.Second}[random.IntN(3)]
		if c.sim.Updates && len(c.mine) > 0 && random.IntN(2) == 0 {
			c.update(random, via, random.IntN(len(c.mine)), timeout)
		} else if id := newID(random); len(c.mine) < 2 || len(c.mine) < keeps && random.IntN(5) < 3 {
			c.start(random, via, id, policy, timeout)
		} else {
			c.stop(random, via, random.IntN(len(c.mine)), timeout)
		}
	}
}

// newID returns a random UUIDv7.
func newID(random *rand.Rand) string {
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:], random.Uint64())
	binary.BigEndian.PutUint64(id[8:], random.Uint64())
	id[6], id[8] = id[6]&0x0f|0x70, id[8]&0x3f|0x80
	return id.String()
}

// rejections are the error codes that mean that the attempt had no effect.
var rejections = []rpc.Code{rpc.InvalidRequest, rpc.InstanceNotFound, rpc.NodeNotFound, rpc.ModuleNotFound, rpc.ResourceExhausted}

// attempt sends a request with retries, and returns its phase: OK, Failed or Unknown.
func (l *load) attempt(random *rand.Rand, timeout time.Duration, do func(context.Context) error) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout) // requests must finish once they have begun
	defer cancel()
	err := retry(ctx, random, do)
	switch {
	case err == nil:
		return chaos.OK, nil
	case slices.Contains(rejections, rpc.CodeOf(err)):
		return chaos.Failed, err
	}
	return chaos.Unknown, err
}

// retry is like rpc.Retry, but its jitter depends on the seed.
func retry(ctx context.Context, random *rand.Rand, do func(context.Context) error) error {
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 333*time.Millisecond) {
		err := do(ctx)
		wait := cmp.Or(rpc.RetryAfter(err), pause/2+time.Duration(random.Int64N(int64(pause))))
		if err == nil || !rpc.Retryable(err) || sleep(ctx, wait) != nil {
			return err
		}
	}
}

func (c *user) name() string { return fmt.Sprintf("client%d", c.number) }

func (c *user) spec(policy string) *pb.InstanceSpec {
	spec := &pb.InstanceSpec{
		Name: c.name(), ModuleHash: c.sim.module, MemoryLimitBytes: 1 << 20,
		RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS},
	}
	if c.sim.Once {
		spec.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	}
	if policy == "never" {
		spec.RestartPolicy.PolicyType = pb.PolicyType_POLICY_TYPE_NEVER
	}
	return spec
}

func (c *user) start(random *rand.Rand, via *node, id, policy string, timeout time.Duration) {
	ended := c.sim.history.Invoke(chaos.Event{What: chaos.Run, Via: via.name, Instance: id, Policy: policy})
	spec := c.spec(policy)
	on := ""
	phase, err := c.attempt(random, timeout, func(ctx context.Context) error {
		resp, err := pb.NewControlPlaneServiceClient(c.sim.ask(via)).StartInstance(ctx,
			&pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{id}})
		if err == nil && len(resp.GetInstances()) == 0 {
			return rpc.Errorf(rpc.Code(resp.GetFailures()[0].GetErrorCode()), "%s", resp.GetFailures()[0].GetMessage())
		}
		if err == nil {
			on = resp.GetInstances()[0].GetNodeName()
		}
		return err
	})
	ended(phase, on, err)
	if phase != chaos.Failed {
		c.mine = append(c.mine, id)
	}
}

// stop stops an instance. The client keeps it in its list until a stop is answered.
func (c *user) stop(random *rand.Rand, via *node, which int, timeout time.Duration) {
	id := c.mine[which]
	ended := c.sim.history.Invoke(chaos.Event{What: chaos.Stop, Via: via.name, Instance: id})
	phase, err := c.attempt(random, timeout, func(ctx context.Context) error {
		_, err := pb.NewControlPlaneServiceClient(c.sim.ask(via)).StopInstance(ctx,
			&pb.StopInstanceRequest{Refs: []string{id}})
		return err
	})
	ended(phase, "", err)
	if phase == chaos.OK {
		c.stopReplaced(via, id)
	}
	if phase != chaos.Unknown {
		c.mine = slices.Delete(c.mine, which, which+1)
	}
}

// maintain drains and resumes one node after another.
func (l *load) maintain(ctx context.Context, random *rand.Rand) {
	for think(ctx, random) {
		via, n := l.any(random), l.any(random)
		l.drain(random, via, n, false)
		for !l.drain(random, via, n, true) {
			if !think(ctx, random) {
				break // resumeAll resumes it at the end
			}
			via = l.any(random)
		}
	}
}

func (l *load) drain(random *rand.Rand, via, n *node, resume bool) bool {
	what := chaos.Drain
	if resume {
		what = chaos.Resume
	}
	ended := l.sim.history.Invoke(chaos.Event{What: what, Via: via.name, Node: n.name})
	phase, err := l.attempt(random, 10*time.Second, func(ctx context.Context) error {
		_, err := pb.NewControlPlaneServiceClient(l.sim.ask(via)).DrainNode(ctx,
			&pb.DrainNodeRequest{Node: n.name, Resume: resume})
		return err
	})
	ended(phase, "", err)
	return phase == chaos.OK
}

// resumeAll ends all drains.
func (l *load) resumeAll(ctx context.Context) error {
	random := rand.New(rand.NewPCG(l.sim.Seed, 1))
	for _, n := range l.sim.nodes {
		end := time.Now().Add(formsWithin)
		for !l.drain(random, n, n, true) {
			if time.Now().After(end) {
				return fmt.Errorf("%s could not be resumed within %s", n.name, formsWithin)
			}
			if err := sleep(ctx, time.Second); err != nil {
				return err
			}
		}
	}
	return nil
}

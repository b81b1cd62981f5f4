package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A client deploys and scales a process whose copies write all the time. Their database takes any
// write, like a PostgreSQL server, so only the leader keeps them on one node. The database is the
// judge: once a run on one node has written, no earlier run on another node may write again.
const (
	copiesApp   = "forum"
	copiesName  = copiesApp + ".web"
	writesEvery = 200 * time.Millisecond
)

// deployCopies changes the version or the number of the copies until ctx ends.
func (l *load) deployCopies(ctx context.Context, random *rand.Rand) {
	version := l.versions.Add(1)
	for think(ctx, random) {
		if random.IntN(3) > 0 {
			version = l.versions.Add(1)
		}
		apps, id := pb.NewAppServiceClient(l.sim.ask(l.any(random))), newID(random)
		web := &pb.Component{Name: "web", Count: []uint32{1, 2, 2, 3}[random.IntN(4)], Spec: &pb.InstanceSpec{
			Name: copiesName, ModuleHash: l.sim.writerModule, Process: true, Env: map[string]string{"VERSION": fmt.Sprint(version)},
			Grants:        []*pb.Grant{{CapabilityId: capability.TypeSQL, Permissions: []string{capability.SQLRead, capability.SQLWrite}}},
			RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS},
		}}
		_, _ = l.attempt(random, answerWithin, func(ctx context.Context) error { // the checks hold for each outcome
			_, err := apps.StartRelease(ctx, &pb.StartReleaseRequest{ReleaseId: id, App: copiesApp, Components: []*pb.Component{web}})
			return err
		})
		if think(ctx, random) && random.IntN(8) == 0 {
			_, _ = l.attempt(random, answerWithin, func(ctx context.Context) error { // likewise
				_, err := apps.CancelRelease(ctx, &pb.CancelReleaseRequest{App: copiesApp, ReleaseId: id})
				return err
			})
		}
	}
}

// database knows every write that it has answered.
type database struct {
	mu      sync.Mutex // guards the fields below, and those of the writers
	last    *writer
	turn    int // counts how often the node of the writes has changed
	written map[string]time.Time
}

// providers gives the guests of a node the database. It has nothing for other nodes.
type providers struct {
	agent.Providers

	node *node
}

// Set implements [agent.Providers].
func (providers) Set(*pb.SetProvidersRequest) map[string]string { return nil }

// Find implements [capability.Directory].
func (p providers) Find(c capability.Call) (any, error) {
	return &writer{node: p.node, instanceID: c.Caller.InstanceID}, nil
}

// writer is the connection of one run of a guest.
type writer struct {
	node       *node
	instanceID string
	turn       int // of its first write
}

// Dialect implements [capability.SQL].
func (*writer) Dialect() capability.Dialect { return capability.Postgres }

// Connect implements [capability.SQL].
func (w *writer) Connect(string, bool) capability.SQLConn { return w }

// Close implements [capability.SQLConn].
func (*writer) Close() {}

// Run implements [capability.SQLConn].
func (w *writer) Run(context.Context, capability.Statement) (capability.Result, error) {
	db := &w.node.sim.database
	db.mu.Lock()
	defer db.mu.Unlock()
	if w.turn != 0 && w.turn != db.turn {
		w.node.sim.fail(fmt.Errorf("at %s, copy %s writes on %s after copy %s on %s",
			time.Now().Format("04:05.000"), w.instanceID, w.node.name, db.last.instanceID, db.last.node.name))
		return capability.Result{}, nil
	}
	if db.last == nil || db.last.node != w.node {
		db.turn, db.written = db.turn+1, map[string]time.Time{}
	}
	w.turn, db.last, db.written[w.instanceID] = db.turn, w, time.Now()
	return capability.Result{}, nil
}

// checkCopies returns a violation unless exactly the copies of the current release write.
func (s *Sim) checkCopies(ctx context.Context, round int) []chaos.Violation {
	n := s.nodes[0].current()
	var want, got []string
	for _, c := range release.History(n.life.fsm.Releases(copiesApp)).Current().GetComponents() {
		for number := range c.GetCount() {
			want = append(want, fmt.Sprintf("copy %d of version %s writes: true", number, c.GetSpec().GetEnv()["VERSION"]))
		}
	}
	stream, err := pb.NewControlPlaneServiceClient(s.ask(n)).ListInstances(ctx, &pb.ListInstancesRequest{Filter: copiesName})
	if err == nil {
		err = pages(stream.Recv, func(p *pb.ListInstancesResponse) {
			s.database.mu.Lock()
			defer s.database.mu.Unlock()
			for _, i := range slices.DeleteFunc(p.GetInstances(), func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) }) {
				got = append(got, fmt.Sprintf("copy %d of version %s writes: %t", i.GetSpec().GetCopy(), i.GetSpec().GetEnv()["VERSION"],
					time.Since(s.database.written[i.GetInstanceId()]) < 10*writesEvery))
			}
		})
	}
	slices.SortFunc(got, cmp.Compare)
	if err == nil && slices.Equal(got, want) {
		return nil
	}
	return []chaos.Violation{{
		Round: round, Problem: "the copies don't match their release", Instance: copiesName,
		Details: fmt.Sprintf("got %q and the error %v, want %q", got, err, want),
	}}
}

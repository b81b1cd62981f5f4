package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Jobs are instances with a cron schedule. Their guests print a line, and the simulation follows
// the output of each copy. So it sees runs that the leader never hears of.

// jobEvery is the interval of jobs.
const jobEvery = 3 * time.Second

var jobNames = []string{"job", "once"}

// startJobs starts a job that may run twice, and one that must not.
func (l *load) startJobs(ctx context.Context, random *rand.Rand) error {
	module, err := storeModule(l.sim.store, jobGuest())
	if err != nil {
		return err
	}
	for _, name := range jobNames {
		spec := &pb.InstanceSpec{Name: name, ModuleHash: module, MemoryLimitBytes: 1 << 20, Schedule: "@every " + jobEvery.String()}
		spec.KeepsSchedule = name != "once"
		if err := l.startGroup(ctx, random, 1, spec); err != nil {
			return err
		}
		l.sim.jobs = append(l.sim.jobs, chaos.Job{Name: name, Every: jobEvery, Once: fact.StopsOnPartition(spec), Began: time.Now()})
	}
	return nil
}

// updateJobs updates a job now and then, until ctx ends.
func (l *load) updateJobs(ctx context.Context, random *rand.Rand) {
	for sleep(ctx, time.Duration(random.Int64N(int64(2*jobEvery)))) == nil {
		l.updateGroup(random, jobNames[random.IntN(len(jobNames))])
	}
}

func (s *Sim) checkJobs(round int, formed time.Time, history []chaos.Event) (found []chaos.Violation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.jobs {
		j.Runs = s.runs[j.Name]
		found = append(append(found, j.Repeats(round, history)...), j.Gaps(round, formed, time.Now())...)
	}
	return found
}

// followOrder follows the jobs of a start order that the agent has accepted. It is called before
// and after the order, since an agent that has just started accepts nothing until it has
// registered.
func (l *life) followOrder(req any) {
	order, _ := req.(*pb.NodeAgentServiceStartInstanceRequest)
	if !fact.HasSchedule(order.GetSpec()) {
		return
	}
	for _, o := range order.GetOrders() {
		time.AfterFunc(time.Nanosecond, func() { l.followJob(o.GetInstanceId()) })
	}
}

// followJob records the runs of an instance until it ends. It does nothing unless the agent has a
// new copy of a job with this id.
func (l *life) followJob(id string) {
	resp, err := l.agentService().QueryInstance(l.ctx, &pb.NodeAgentServiceQueryInstanceRequest{InstanceId: id})
	if i := resp.GetInstance(); fact.HasSchedule(i.GetSpec()) && fact.Live(i.GetStatus()) {
		if _, again := l.followed.LoadOrStore(fmt.Sprint(id, i.GetGeneration(), i.GetPlacedAt().AsTime()), true); !again {
			err = l.agentService().StreamLogs(&pb.StreamLogsRequest{InstanceId: id, Follow: true}, &jobLog{life: l, spec: i.GetSpec()})
		}
	}
	if err != nil && rpc.CodeOf(err) != rpc.InstanceNotFound && l.ctx.Err() == nil {
		l.node.sim.fail(fmt.Errorf("follow the output of %s: %w", id, err))
	}
}

// jobLog receives the output of a job, without the network.
type jobLog struct {
	grpc.ServerStream

	life *life
	spec *pb.InstanceSpec
}

// Context ends with the node's process.
func (j *jobLog) Context() context.Context { return j.life.ctx }

// Send records the runs that lines of output show.
func (j *jobLog) Send(resp *pb.StreamLogsResponse) (err error) {
	s := j.life.node.sim
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range resp.GetEntries() {
		line := string(e.GetLine())
		s.log.Info("output", "at", j.life.node.name, "name", j.spec.GetName(), "version", j.spec.GetEnv()["VERSION"], "line", line)
		run := chaos.ScheduledRun{Due: e.GetRunDueAt().AsTime(), At: e.GetTime().AsTime(), Version: j.spec.GetEnv()["VERSION"],
			Executed: e.GetStream() == "stdout"}
		if rest, skipped := strings.CutPrefix(line, "skipped the run of "); skipped {
			due, _, _ := strings.Cut(rest, ": ")
			if run.Due, err = time.Parse(time.RFC3339, due); err != nil {
				return err
			}
		} else if !run.Executed && !strings.HasPrefix(line, "run of ") {
			continue
		}
		s.runs[j.spec.GetName()] = append(s.runs[j.spec.GetName()], run)
	}
	return nil
}

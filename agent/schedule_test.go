//go:build all

package agent

import (
	"context"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// timeTraveler is an agent without a network, in a bubble in which time only passes while everybody
// waits. It is midnight on 1 January 2000.
type timeTraveler struct {
	*Agent

	t    *testing.T
	hash string
	boss *claimDesk
	end  func() // as if the host went down
}

// claimDesk stands for a leader that answers claims, since a bubble has no sockets. Without a
// queued answer, it grants them.
type claimDesk struct {
	answers chan any // responses and errors
}

func (d *claimDesk) queue(answers ...any) {
	for _, a := range answers {
		d.answers <- a
	}
}

func (d *claimDesk) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	select {
	case a := <-d.answers:
		if err, ok := a.(error); ok {
			return err
		}
		proto.Merge(reply.(proto.Message), a.(proto.Message))
	default:
	}
	return nil
}

func (*claimDesk) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Error(codes.Unavailable, "it takes no reports")
}

func (*claimDesk) Close() error { return nil }

func withAgent(t *testing.T, do func(*timeTraveler)) {
	t.Helper()
	module := actor(t)
	synctest.Test(t, func(t *testing.T) {
		h := newTimeTraveler(t, "", module)
		defer h.end()
		do(h)
	})
}

func newTimeTraveler(t *testing.T, dir string, module []byte) *timeTraveler {
	t.Helper()
	engine, err := wasm.New(t.Context(), wasm.Config{CacheDir: compiled()})
	if err != nil {
		t.Fatal(err)
	}
	store, err := modulestore.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	in, err := store.Receive(modulestore.Hash(hashOf(module)), int64(len(module)))
	if err == nil {
		_, err = in.Write(module)
	}
	if err == nil {
		err = in.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	boss := &claimDesk{answers: make(chan any, 2)}
	peers := rpc.NewPeersOver(func(_, _ string) (rpc.Conn, error) { return boss, nil })
	a, err := New(Config{NodeID: "n1", NodeName: "n1", JournalDir: dir}, engine, store, peers, newElectorate())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	go func() { ran <- a.Run(ctx) }()
	a.Resume(nil)
	return &timeTraveler{Agent: a, t: t, hash: hashOf(module), boss: boss, end: func() {
		cancel()
		for _, err := range []error{<-ran, peers.Close(), engine.Close(context.Background())} {
			if err != nil {
				t.Error(err)
			}
		}
	}}
}

// follow starts an instance with a schedule that needs no leader.
func (h *timeTraveler) follow(schedule string, order *pb.StartOrder, args ...string) string {
	h.t.Helper()
	s := spec(h.hash, args...)
	s.Schedule, s.RestartPolicy.PolicyType, s.KeepsSchedule = schedule, onSchedule, true
	order.InstanceId = newID()
	h.order(s, order)
	return order.GetInstanceId()
}

func (h *timeTraveler) order(s *pb.InstanceSpec, order *pb.StartOrder) {
	h.t.Helper()
	req := &pb.NodeAgentServiceStartInstanceRequest{Fence: fence, Spec: s, Orders: []*pb.StartOrder{order}}
	if resp, err := h.startInstances(h.t.Context(), req); err != nil || len(resp.GetInstances()) != 1 {
		h.t.Fatalf("start: %v, %v", resp, err)
	}
}

func (h *timeTraveler) runs(id string) *pb.ScheduledRuns { return h.facts.get(id).GetScheduledRuns() }

func (h *timeTraveler) events(id string) (kinds []string) {
	for _, e := range h.facts.since(0).events {
		if e.event.GetInstanceId() == id {
			kinds = append(kinds, e.event.GetType())
		}
	}
	return kinds
}

func clockOf(t *timestamppb.Timestamp) string { return t.AsTime().Format(time.TimeOnly) }

func wantRuns(t *testing.T, got *pb.ScheduledRuns, result pb.RunResult, next string, succeeded, failed, skipped uint64) {
	t.Helper()
	if got.GetLastResult() != result || clockOf(got.GetNextAt()) != next || got.GetSucceeded() != succeeded ||
		got.GetFailed() != failed || got.GetSkipped() != skipped {
		t.Errorf("want %s, next at %s, and %d succeeded, %d failed and %d skipped runs; have %v",
			result, next, succeeded, failed, skipped, got)
	}
}

const (
	onSchedule   = pb.PolicyType_POLICY_TYPE_ON_SCHEDULE
	noResult     = pb.RunResult_RUN_RESULT_UNSPECIFIED
	runRuns      = pb.RunResult_RUN_RESULT_RUNNING
	runSucceeded = pb.RunResult_RUN_RESULT_SUCCEEDED
	runFailed    = pb.RunResult_RUN_RESULT_FAILED
)

func TestGuestsRunOnSchedule(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.follow("*/5 * * * *", &pb.StartOrder{}, "print", "hello")
		time.Sleep(4 * time.Minute)
		wantRuns(t, h.runs(id), noResult, "00:05:00", 0, 0, 0)
		time.Sleep(10 * time.Minute)
		wantRuns(t, h.runs(id), runSucceeded, "00:15:00", 2, 0, 0)
		if h.facts.get(id).GetStatus() != isRunning || !slices.Equal(h.events(id), []string{eventStarted}) {
			t.Errorf("%v, with the events %v", h.facts.get(id), h.events(id))
		}
		lines, _, _, _ := h.outputs[id].read(0, 1<<20)
		var log []string
		for _, l := range lines {
			log = append(log, string(l.line))
		}
		if want := []string{"run of 2000-01-01T00:05:00Z", "hello", "run of 2000-01-01T00:10:00Z", "hello"}; !slices.Equal(log, want) {
			t.Errorf("the log is %q", log)
		}
	})
}

func TestFailedRunsAreFollowedByTheNext(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.follow("@hourly", &pb.StartOrder{}, "exit", "3")
		time.Sleep(2*time.Hour + time.Second)
		runs := h.runs(id)
		wantRuns(t, runs, runFailed, "03:00:00", 0, 2, 0)
		if runs.GetLastError() != "exit code 3" || !slices.Equal(h.events(id), []string{eventStarted, eventRunFailed, eventRunFailed}) {
			t.Errorf("%v, with the events %v", runs, h.events(id))
		}
	})
}

func TestRunsDoNotOverlap(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.follow("*/5 * * * *", &pb.StartOrder{}, "sleep", "660000") // 11 minutes
		time.Sleep(16*time.Minute - time.Second)
		wantRuns(t, h.runs(id), runRuns, "00:20:00", 0, 0, 2)
		time.Sleep(2 * time.Second)
		wantRuns(t, h.runs(id), runSucceeded, "00:20:00", 1, 0, 2)
		if want := []string{eventStarted, eventSkipped, eventSkipped}; !slices.Equal(h.events(id), want) {
			t.Errorf("the events are %v", h.events(id))
		}
	})
}

// The instance has moved here an hour after its old node was lost during a run.
func TestMissedRunsAreMadeUpForByOne(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		time.Sleep(time.Hour)
		id := h.follow("*/5 * * * *", &pb.StartOrder{Generation: 2, MovedFrom: &pb.Instance{ScheduledRuns: &pb.ScheduledRuns{
			LastDueAt: timestamppb.New(time.Now().Add(-time.Hour)), LastResult: runRuns,
			NextAt: timestamppb.New(time.Now().Add(-55 * time.Minute)), Succeeded: 7,
		}}})
		time.Sleep(time.Second)
		wantRuns(t, h.runs(id), runSucceeded, "01:05:00", 8, 1, 0)
		if got := h.events(id); !slices.Equal(got, []string{eventStarted, eventRunFailed}) {
			t.Errorf("the events are %v", got)
		}
	})
}

func TestMissedRunsAreMadeUpForIfOnlyTheLastStartIsKnown(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		time.Sleep(time.Hour + time.Minute)
		for ago, succeeded := range map[time.Duration]uint64{time.Second: 0, 2 * time.Minute: 1} {
			from := &pb.Instance{StartedAt: timestamppb.New(time.Now().Add(-ago))}
			id := h.follow("@hourly", &pb.StartOrder{Generation: 2, MovedFrom: from})
			time.Sleep(time.Second)
			if runs := h.runs(id); runs.GetSucceeded() != succeeded || clockOf(runs.GetNextAt()) != "02:00:00" {
				t.Errorf("its last guest started %s ago: %v", ago, runs)
			}
		}
	})
}

// Another host's clock was 400 days ahead. One that is only an hour ahead must not repeat a run.
func TestSchedulesSurviveAWrongClock(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		for ahead, want := range map[time.Duration]string{400 * 24 * time.Hour: "00:30:00", time.Hour: "01:30:00"} {
			next := timestamppb.New(time.Now().Add(ahead + 30*time.Minute).Truncate(time.Minute))
			from := &pb.Instance{ScheduledRuns: &pb.ScheduledRuns{NextAt: next}}
			id := h.follow("30 * * * *", &pb.StartOrder{Generation: 2, MovedFrom: from})
			time.Sleep(time.Second)
			wantRuns(t, h.runs(id), noResult, want, 0, 0, 0)
			if year := h.runs(id).GetNextAt().AsTime().Year(); year != 2000 {
				t.Errorf("the next run is in %d", year)
			}
		}
	})
}

// The host goes down during a run, and comes back with its journal before the next one.
func TestInterruptedRunIsNotRepeated(t *testing.T) {
	module := actor(t)
	synctest.Test(t, func(t *testing.T) {
		dir, crashed := t.TempDir(), t.TempDir()
		before := newTimeTraveler(t, dir, module)
		id := before.follow("@hourly", &pb.StartOrder{}, "sleep", "60000")
		time.Sleep(time.Hour + time.Second)
		wantRuns(t, before.runs(id), runRuns, "02:00:00", 0, 0, 0)
		if err := os.CopyFS(crashed, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		before.end()
		after := newTimeTraveler(t, crashed, module)
		defer after.end()
		time.Sleep(time.Minute)
		wantRuns(t, after.runs(id), runFailed, "02:00:00", 0, 1, 0)
		time.Sleep(time.Hour + time.Minute)
		wantRuns(t, after.runs(id), runSucceeded, "03:00:00", 1, 1, 0)
	})
}

// once starts a schedule as version 0.7 has stored it by default, and waits until its first run is
// due. A run sleeps for some milliseconds.
func (h *timeTraveler) once(sleep string) (id string) {
	h.t.Helper()
	id = newID()
	s := spec(h.hash, "sleep", sleep)
	s.Schedule, s.RestartPolicy.PolicyType, s.OnPartition = "@hourly", onSchedule, pb.OnPartition_ON_PARTITION_KEEP
	h.order(s, &pb.StartOrder{InstanceId: id})
	time.Sleep(time.Hour + time.Second)
	wantRuns(h.t, h.runs(id), noResult, "01:00:00", 0, 0, 0) // the node has no contact with the leader
	return id
}

// clear gives the node contact with the leader for ten seconds, and lets an instance run.
func (h *timeTraveler) clear(id string) {
	h.t.Helper()
	resp := &pb.RenewContactResponse{Fence: fence, ValidFor: durationpb.New(10 * time.Second), Cleared: []string{id}}
	if err := h.Contact(time.Now(), resp); err != nil {
		h.t.Fatal(err)
	}
}

func TestRunsThatMustNotHappenTwiceNeedTheLeader(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.once("60000")
		h.clear(id)
		time.Sleep(time.Second)
		wantRuns(t, h.runs(id), runRuns, "02:00:00", 0, 0, 0)
		time.Sleep(10*time.Second + suspendedFor)
		wantRuns(t, h.runs(id), runFailed, "02:00:00", 0, 1, 0)
		if why := h.runs(id).GetLastError(); why != errNoContact.Error() {
			t.Errorf("it failed with %q", why)
		}
		h.clear(id)
		time.Sleep(time.Minute)
		wantRuns(t, h.runs(id), runFailed, "02:00:00", 0, 1, 0)
	})
}

func TestRunOutlastsSlowElections(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		id := h.once("60000")
		for range 3 {
			h.clear(id)
			time.Sleep(25 * time.Second)
		}
		wantRuns(h.t, h.runs(id), runSucceeded, "02:00:00", 1, 0, 0)
	})
}

func TestRunWithoutContactEndsBeforeTheNextIsDue(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		id := h.once("7200000")
		for range 3580 { // contact lasts until 01:59:50
			h.clear(id)
			time.Sleep(time.Second)
		}
		time.Sleep(13 * time.Second)
		wantRuns(h.t, h.runs(id), runRuns, "02:00:00", 0, 0, 0)
		time.Sleep(2 * time.Second)
		wantRuns(h.t, h.runs(id), runFailed, "02:00:00", 0, 1, 0)
	})
}

func TestTriggerWaitsWhileTheFormerHostMayContinueARun(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		id, s := newID(), spec(h.hash)
		s.Schedule, s.RestartPolicy.PolicyType = "@hourly", onSchedule
		from := &pb.Instance{ScheduledRuns: &pb.ScheduledRuns{LastResult: runRuns}}
		h.order(s, &pb.StartOrder{InstanceId: id, Generation: 2, MovedFrom: from})
		trigger := func() error {
			time.AfterFunc(time.Second, func() { h.clear(id) })
			_, err := (&agentService{agent: h.Agent}).StartRun(h.t.Context(),
				&pb.StartRunRequest{Fence: fence, InstanceId: id, TriggerId: newID()})
			return err
		}
		wantCode(h.t, trigger(), rpc.CommunicationFailure)
		time.Sleep(suspendedFor)
		if err := trigger(); err != nil {
			h.t.Error(err)
		}
	})
}

// The gap between two runs is shorter than the time between two questions of the leader.
func TestMoveDelaysTheNextRunAndLearnsOfTheCurrentOne(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.follow("* * * * *", &pb.StartOrder{}, "sleep", "59990")
		time.Sleep(time.Minute + 58500*time.Millisecond)
		for _, want := range []bool{true, true, false, false} {
			resp, err := (&agentService{agent: h.Agent}).QueryInstance(t.Context(),
				&pb.NodeAgentServiceQueryInstanceRequest{InstanceId: id, Fence: fence, DelayRuns: durationpb.New(5 * time.Second)})
			if err != nil || resp.GetInRun() != want {
				t.Fatalf("at %s: %v, %v", time.Now(), resp, err)
			}
			time.Sleep(time.Second)
		}
		wantRuns(t, h.runs(id), runSucceeded, "00:02:00", 1, 0, 0)
		time.Sleep(5 * time.Second) // the move has failed
		wantRuns(t, h.runs(id), runRuns, "00:03:00", 1, 0, 0)
	})
}

func TestShutdownWaitsForRunsButNotForever(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		short := h.follow("* * * * *", &pb.StartOrder{}, "sleep", "50000")
		endless := h.follow("* * * * *", &pb.StartOrder{}, "sleep", "3600000")
		time.Sleep(time.Minute + time.Second)
		began := time.Now()
		within, await := h.EndSchedules()
		await()
		if took := time.Since(began); took != 5*time.Minute || within != took {
			t.Errorf("it has announced %s, and taken %s", within, took)
		}
		wantRuns(t, h.runs(short), runSucceeded, "00:02:00", 1, 0, 0)
		wantRuns(t, h.runs(endless), runRuns, "00:07:00", 0, 0, 5)
	})
}

func TestRunWaitsForItsClaimAndIsSkippedIfAnotherWasFirst(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.once("60000")
		h.boss.queue(rpc.Errorf(rpc.NoLeader, "try again"), &pb.ClaimRunResponse{Earlier: &pb.Claim{ClaimedAt: timestamppb.Now()}})
		h.clear(id)
		time.Sleep(time.Second)
		wantRuns(t, h.runs(id), noResult, "01:00:00", 0, 0, 0)
		h.clear(id)
		time.Sleep(time.Second)
		wantRuns(t, h.runs(id), noResult, "02:00:00", 0, 0, 1)
		if got := h.events(id); !slices.Equal(got, []string{eventStarted, eventSkipped}) {
			t.Errorf("the events are %v", got)
		}
	})
}

func TestLinesKnowTheirRunAfterItsBeginningWasDropped(t *testing.T) {
	r := ring{limit: 4 << 10}
	for run, lines := range []int{1000, 1000, 3} {
		r.beginRun(time.Now(), int64(run+1))
		for range lines {
			r.append(time.Now(), streamStdout, []byte{byte(run + 1)})
		}
	}
	kept := r.read(0, 1<<20)
	if kept[0].run != 2 || kept[0].stream != streamStdout {
		t.Errorf("the oldest line is %+v", kept[0])
	}
	for _, l := range kept {
		if l.stream == streamStdout && l.run != int64(l.line[0]) {
			t.Fatalf("a line of run %d belongs to run %d", l.line[0], l.run)
		}
	}
}

func TestStoppedInstanceEndsItsRun(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		id := h.follow("@hourly", &pb.StartOrder{}, "sleep", "60000")
		time.Sleep(time.Hour + time.Second)
		wantRuns(t, h.runs(id), runRuns, "02:00:00", 0, 0, 0)
		resp, err := h.stopInstances(t.Context(), &pb.NodeAgentServiceStopInstanceRequest{Fence: fence, InstanceIds: []string{id}})
		if err != nil || resp.GetInstances()[0].GetStatus() != isStopped {
			t.Fatalf("stop: %v, %v", resp, err)
		}
		wantRuns(t, h.runs(id), runFailed, "02:00:00", 0, 1, 0)
		if got := h.events(id); !slices.Equal(got, []string{eventStarted, eventStopped}) {
			t.Errorf("the events are %v", got)
		}
	})
}

// That is found out at once, not when the first run is due.
func TestScheduleOfABrokenModuleIsRejected(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	id, s := newID(), spec(h.push(actor(t)))
	s.Schedule, s.RestartPolicy.PolicyType, s.MemoryLimitBytes = "@yearly", onSchedule, 64<<10
	_, err := h.start(s, id, 1)
	wantCode(t, err, rpc.InvalidRequest)
	h.wantNotStarted(id, err)
}

func TestManySchedulesStartAtOnce(t *testing.T) {
	h := newHost(t, "n1", nil, func(c *Config) { c.JournalDir = t.TempDir() })
	s := spec(h.push(actor(t)))
	s.Schedule, s.RestartPolicy.PolicyType, s.KeepsSchedule = "@yearly", onSchedule, true
	h.Resume(nil)
	due := timestamppb.New(time.Now().Add(5 * time.Second))
	req := &pb.NodeAgentServiceStartInstanceRequest{Fence: fence, Spec: s}
	for range 1000 {
		req.Orders = append(req.Orders, &pb.StartOrder{
			InstanceId: newID(), Generation: 2, MovedFrom: &pb.Instance{ScheduledRuns: &pb.ScheduledRuns{NextAt: due}},
		})
	}
	if resp, err := h.client.StartInstance(t.Context(), req); err != nil || len(resp.GetInstances()) != len(req.GetOrders()) {
		t.Fatalf("start: %v, %v", resp, err)
	}
	var last time.Time
	for _, o := range req.GetOrders() {
		waitUntil(t, "a run", func() bool { return h.facts.get(o.GetInstanceId()).GetScheduledRuns().GetSucceeded() == 1 })
		if ended := h.facts.get(o.GetInstanceId()).GetScheduledRuns().GetLastFinishedAt().AsTime(); ended.After(last) {
			last = ended
		}
	}
	t.Logf("the last of %d runs ended %s after it was due", len(req.GetOrders()), last.Sub(due.AsTime()))
}

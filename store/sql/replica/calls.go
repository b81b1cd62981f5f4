package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Call identifies an attempt to run a statement.
type Call struct {
	ID      [16]byte // random; the same for all attempts
	Attempt uint32   // 0 for the first
	Began   time.Time
	// OnlyAsk returns the result of an earlier attempt that has committed, and runs nothing.
	OnlyAsk bool

	earlier []*pb.EarlierStatement // of a call with several statements
}

const (
	// rememberedBytes limits the calls that replicas remember, each with callOverhead. That is 65,536
	// without rows.
	rememberedBytes = 8 << 20
	callOverhead    = 120
	// maxOutcome is the size of the largest result that is remembered.
	maxOutcome = 64 << 10
)

// calls holds the newest calls that have committed something. It is part of the replicated state.
type calls struct {
	order []remembered // oldest first
	byID  map[string]*pb.CommittedCall
	size  int
	// forgotten is when this node applied the newest call that it has forgotten, or a later time.
	forgotten time.Time
}

type remembered struct {
	*pb.CommittedCall

	applied time.Time
}

func callsOf(m *pb.DatabaseManifest) *calls {
	c := &calls{byID: map[string]*pb.CommittedCall{}}
	if m.GetCallsForgotten() {
		c.forgotten = time.Now()
	}
	for _, call := range m.GetCalls() {
		c.add(call)
	}
	return c
}

func (c *calls) add(call *pb.CommittedCall) {
	c.order = append(c.order, remembered{call, time.Now()})
	c.byID[string(call.GetCallId())] = call
	c.size += callOverhead + resultBytes(call)
	for c.size > rememberedBytes {
		old := c.order[0]
		c.order[0], c.order = remembered{}, c.order[1:]
		c.size -= callOverhead + resultBytes(old.CommittedCall)
		c.forgotten = old.applied
		if id := string(old.GetCallId()); c.byID[id] == old.CommittedCall { // a call may commit several times
			delete(c.byID, id)
		}
	}
}

// travel is how long an attempt may have taken to get here, which makes it seem that much younger.
const travel = time.Second

func (c *calls) find(call Call) (found *pb.CommittedCall, certain bool) {
	found = c.byID[string(call.ID[:])]
	return found, found != nil || call.Attempt == 0 || c.forgotten.Before(call.Began.Add(-travel))
}

func (c *calls) all() []*pb.CommittedCall {
	all := make([]*pb.CommittedCall, 0, len(c.order))
	for _, r := range c.order {
		all = append(all, r.CommittedCall)
	}
	return all
}

// remember returns what the replicas remember of a call. r is nil if the call isn't complete.
func (g *Group) remember(call Call, r *capability.Result) *pb.CommittedCall {
	incomplete := &pb.CommittedCall{CallId: call.ID[:], Incomplete: true}
	if r == nil || len(r.Rows) > maxOutcome {
		return incomplete
	}
	c, last := &pb.CommittedCall{CallId: call.ID[:], Earlier: call.earlier}, *r
	var err error
	if call.earlier != nil && !g.KeepEarlierResults() {
		c.Earlier = nil
		last, err = packEarlier(last, call.earlier)
	}
	if err == nil {
		c.Outcome, err = proto.Marshal(last.Outcome())
	}
	if err != nil || resultBytes(c) > maxOutcome {
		return incomplete
	}
	return c
}

// resultBytes returns how many bytes the results of a remembered call take.
func resultBytes(c *pb.CommittedCall) int {
	size := len(c.GetOutcome())
	for _, earlier := range c.GetEarlier() {
		size += proto.Size(earlier)
	}
	return size
}

// recall returns the result of a remembered call.
func recall(c *pb.CommittedCall) (capability.Result, error) {
	outcome := &pb.SQLOutcome{}
	if c.GetIncomplete() || proto.Unmarshal(c.GetOutcome(), outcome) != nil {
		return capability.Result{}, capability.Errorf(capability.Timeout,
			"changes were committed, but the connection was lost; the result is unknown, and so is how many of several statements ran")
	}
	r := capability.ResultOf(outcome)
	r.Earlier = slices.Clone(c.GetEarlier())
	return unpackEarlier(r), nil
}

// attempts makes sure that only the newest attempt of a call runs on this node.
type attempts struct {
	mu      sync.Mutex // guards the fields below
	running map[[16]byte]*attempt
	// repeated has the newest attempt of each repeated call, since an earlier one may still arrive.
	repeated map[[16]byte]*attempt
}

type attempt struct {
	number uint32
	began  time.Time // only of repetitions
	stop   context.CancelFunc
	ended  sync.WaitGroup
}

// repeatedKept is longer than a connection that delivers nothing stays open.
const repeatedKept = 5 * time.Minute

var errOvertaken = capability.Errorf(capability.Interrupted, "a later attempt has taken over the call")

// begin stops an earlier attempt and waits for it. It returns an error if a later one has begun.
func (all *attempts) begin(ctx context.Context, c Call) (_ context.Context, end func(), err error) {
	a := &attempt{number: c.Attempt}
	all.mu.Lock()
	if newest := all.repeated[c.ID]; newest != nil && newest.number >= c.Attempt {
		all.mu.Unlock()
		return nil, nil, errOvertaken
	}
	if all.running == nil {
		all.running, all.repeated = map[[16]byte]*attempt{}, map[[16]byte]*attempt{}
	}
	if c.Attempt > 0 {
		a.began, all.repeated[c.ID] = time.Now(), a
	}
	ctx, a.stop = context.WithCancel(ctx)
	a.ended.Add(1)
	earlier := all.running[c.ID]
	all.running[c.ID] = a
	all.mu.Unlock()
	if earlier != nil {
		earlier.stop()
		earlier.ended.Wait()
	}
	return ctx, func() {
		a.stop()
		all.mu.Lock()
		if all.running[c.ID] == a {
			delete(all.running, c.ID)
		}
		all.mu.Unlock()
		a.ended.Done()
	}, nil
}

func (all *attempts) expire() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, a := range all.repeated {
		if time.Since(a.began) > repeatedKept {
			delete(all.repeated, id)
		}
	}
}

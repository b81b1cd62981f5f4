package instances

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// evictWithin limits the stop of the victims on one node.
	evictWithin = 10 * time.Second
	// evictAgain is how long a node is passed over after such a stop has failed.
	evictAgain = 30 * time.Second
)

// Evictor stops instances of previews when production has to leave a node, and lacks room. It makes
// one eviction at a time, so that two instances don't count on the same room.
type Evictor struct {
	stopper *Stopper
	notary  *leadership.Notary
	local   view.LocalAgent
	log     *slog.Logger
	next    chan *eviction // with room for the current one

	mu       sync.Mutex // guards the fields below
	current  *eviction
	failedAt map[string]time.Time // by node id
}

type eviction struct {
	name    string // of the component or app that needs the room
	victims []*pb.Instance
	ended   chan struct{}
}

// Try calls place, which places instances of the named component or app, and returns its error. If
// previews are in the way, it also returns a channel that is closed when another try may succeed.
func (e *Evictor) Try(name string, place func() error) (again <-chan struct{}, refusal error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	refusal = place()
	none, ok := errors.AsType[*placement.Unplaceable](refusal)
	if !ok || !none.Full || len(e.stopper.fsm.Previews()) == 0 {
		return nil, refusal
	}
	if e.current == nil {
		victims := e.victimsLocked(none)
		if len(victims) == 0 {
			return nil, refusal
		}
		e.current = &eviction{name, victims, make(chan struct{})}
		e.next <- e.current
	}
	return e.current.ended, refusal
}

// insist repeats Try while that may help. A nil evictor only calls place.
func (e *Evictor) insist(ctx context.Context, name string, place func() error) error {
	if e == nil {
		return place()
	}
	for {
		again, refusal := e.Try(name, place)
		if again == nil {
			return refusal
		}
		select {
		case <-again:
		case <-ctx.Done():
			return refusal
		}
	}
}

// victimsLocked avoids instances that are starting, because their stop waits for the compiler.
func (e *Evictor) victimsLocked(refusal *placement.Unplaceable) (victims []*pb.Instance) {
	sp := e.stopper
	for _, evenStarting := range []bool{false, true} {
		victims = refusal.Victims(func(nodeID string) []*pb.Instance {
			return slices.DeleteFunc(sp.ledger.OnNode(nodeID), func(i *pb.Instance) bool {
				return time.Since(e.failedAt[nodeID]) < evictAgain || !evenStarting && sp.plans.Starting(i.GetInstanceId()) != nil
			})
		}, sp.usages.Gauge(sp.ledger.Get))
		if len(victims) > 0 {
			break
		}
	}
	return victims
}

// Note records in the current releases of their apps what is done to live instances.
type Note func(ctx context.Context, instances []*pb.Instance, what func(*pb.Release, *pb.Instance)) error

// Run carries out the evictions, while this node leads.
func (e *Evictor) Run(note Note) {
	for ctx := e.stopper.term.Ctx; ; {
		select {
		case <-ctx.Done():
			return
		case current := <-e.next:
			err := e.evict(ctx, note, current)
			e.mu.Lock()
			if err != nil && ctx.Err() == nil {
				e.log.WarnContext(ctx, "could not stop a preview to make room", "name", current.name, "err", err)
				e.failedAt[current.victims[0].GetNodeId()] = time.Now()
			}
			e.current = nil
			e.mu.Unlock()
			close(current.ended)
		}
	}
}

func (e *Evictor) evict(ctx context.Context, note Note, current *eviction) error {
	ctx, cancel := context.WithTimeout(ctx, evictWithin)
	defer cancel()
	// No repair may start the victims again. A record without a proof can name any app, though.
	if err := note(ctx, e.notary.OnlyProven(slices.Clone(current.victims)), release.NoteStop); err != nil {
		return err
	}
	if err := e.stopper.stopStarted(ctx, current.victims); err != nil {
		return err
	}
	for _, i := range current.victims {
		e.local.RecordEvent(&pb.Event{
			Type: "instance.evicted", NodeId: i.GetNodeId(), InstanceId: i.GetInstanceId(), Name: i.GetSpec().GetName(),
			Details: map[string]string{"reason": "production needs its room"}, // its readers may not see other apps
		})
	}
	return nil
}

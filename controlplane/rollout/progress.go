package rollout

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Part is the state of one name whose instances an update or a release changes.
type Part struct {
	Goal Goal // zero for an update
	Step Step
	Busy bool // its last orders have not been answered yet
	Full bool // its last orders were refused for lack of capacity
	// Last is the failure of its last orders, or nil.
	Last *pb.StartFailure
	// Batch is set if all its instances start together, and the leader waits for the answers before
	// it looks at the records again.
	Batch bool
}

// Left returns a measure of the work that is left, or 0.
func (p *Part) Left() int {
	return p.Step.Unready() + len(p.Step.Starts) + len(p.Step.Surplus) + p.Step.Finishing
}

// Orders are what the leader does next for a part.
type Orders struct {
	Stops  []*pb.Instance
	Starts []Start
}

// Progress decides in which order the parts go on. A new leader begins with a new one.
type Progress struct {
	// Trial is how long new commands must run before they count as working.
	Trial time.Duration

	left    int
	changed time.Time // when left last changed
	ready   time.Time // since when all new instances run; zero if they don't
}

// Next returns the orders for each part, and whether all goals are reached.
//
// Surplus instances stop last, so that they keep running if the release fails. They stop earlier
// only to make room. Instances are added when no replacement waits for a node,
// because a replacement needs room next to the old instance.
func (p *Progress) Next(parts []*Part, now time.Time) (orders []Orders, done bool) {
	var left, unready int
	var busy, full, onTrial, replacing bool
	for _, part := range parts {
		left, unready = left+part.Left(), unready+part.Step.Unready()
		busy, full, onTrial = busy || part.Busy, full || part.Full, onTrial || part.Step.OnTrial
	}
	held := givers(parts)
	for _, part := range parts {
		if held[part] = held[part] && !full; !held[part] && slices.ContainsFunc(part.Step.Starts, replaces) {
			replacing = true
		}
	}
	if left != p.left || p.changed.IsZero() {
		p.left, p.changed = left, now
	}
	if p.ready = cmp.Or(p.ready, now); unready > 0 {
		p.ready = time.Time{}
	}
	proven := unready == 0 && (!onTrial || now.Sub(p.ready) >= p.Trial)
	orders = make([]Orders, len(parts))
	for n, part := range parts {
		if !part.Busy && !held[part] {
			orders[n] = part.orders(proven, full, replacing)
		}
	}
	return orders, proven && left == 0 && !busy
}

// givers returns the parts that must wait, because their old instances serve a route for a part
// that doesn't run yet. If only such parts are left, they wait for each other, and it returns none.
func givers(parts []*Part) map[*Part]bool {
	takers, unready := map[string]*Part{}, 0 // by route
	for _, p := range parts {
		if p.Step.Unready() == 0 {
			continue
		}
		unready++
		for _, r := range p.Goal.Spec.GetHttp() {
			takers[fact.RouteText(r)] = p
		}
	}
	held := map[*Part]bool{}
	for _, p := range parts {
		for _, start := range p.Step.Starts {
			for _, r := range start.Spec.GetPrevious().GetHttp() {
				if taker := takers[fact.RouteText(r)]; taker != nil && taker != p {
					held[p] = true
				}
			}
		}
	}
	if len(held) == unready {
		clear(held)
	}
	return held
}

func (p *Part) orders(proven, full, replacing bool) (o Orders) {
	o.Stops = p.Step.First
	if proven || full && len(p.Step.Starting) == 0 {
		o.Stops = slices.Concat(o.Stops, p.Step.Surplus)
	}
	for _, start := range p.Step.Starts {
		if replaces(start) || !replacing || p.Batch {
			o.Starts = append(o.Starts, start)
		}
	}
	for _, i := range p.Step.Starting { // the first order may have been lost
		if i.GetRevision() == 0 && i.GetGeneration() <= 1 {
			o.Starts = append(o.Starts, Start{ID: i.GetInstanceId(), Spec: proto.CloneOf(i.GetSpec())})
		}
	}
	return o
}

func replaces(s Start) bool { return len(s.Spec.GetReplaces()) > 0 }

// Stalled returns for how long nothing has changed.
func (p *Progress) Stalled(now time.Time) time.Duration { return now.Sub(p.changed) }

// Advanced records progress that the records don't show, such as a node that compiles.
func (p *Progress) Advanced(now time.Time) { p.changed = now }

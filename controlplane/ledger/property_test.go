package ledger

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const startingStatus = pb.InstanceStatus_INSTANCE_STATUS_STARTING

// host models a node's agent. Its position is the number of its changes.
type host struct {
	id      string
	epoch   uint64
	has     map[string]*pb.Instance
	refused map[string]uint64 // by instance id: the highest generation that it doesn't start
	changes []string          // ids
}

func (h *host) at() Position { return Position{"boot", uint64(len(h.changes))} }

func (h *host) put(i *pb.Instance, status pb.InstanceStatus) *pb.Instance {
	i = proto.CloneOf(i)
	i.Revision, i.Status = i.GetRevision()+1, status
	h.has[i.GetInstanceId()] = i
	h.changes = append(h.changes, i.GetInstanceId())
	return i
}

func (h *host) drop(id string) {
	if i := h.has[id]; i != nil {
		h.refused[id] = max(h.refused[id], i.GetGeneration())
		delete(h.has, id)
		h.changes = append(h.changes, id)
	}
}

// moved stops a copy that has a better one on another node.
func (h *host) moved(i *pb.Instance) {
	id := i.GetInstanceId()
	h.refused[id] = max(h.refused[id], i.GetGeneration())
	if known := h.has[id]; known.GetGeneration() <= i.GetGeneration() && known.GetStatus() != stopped {
		h.drop(id)
	}
}

// accept carries out a start order. It returns nil if it refuses the generation.
func (h *host) accept(order *pb.Instance, placed int64) *pb.Instance {
	id := order.GetInstanceId()
	if known := h.has[id]; known != nil && known.GetGeneration() >= order.GetGeneration() {
		return known
	}
	if h.refused[id] >= order.GetGeneration() {
		return nil
	}
	i := proto.CloneOf(order)
	i.NodeEpoch, i.PlacedAt, i.Revision = h.epoch, &timestamppb.Timestamp{Seconds: placed}, 0
	return h.put(i, startingStatus)
}

// world is a cluster without I/O: the ledger of one voter, and the agents of some nodes.
type world struct {
	t     *rapid.T
	g     *Ledger
	term  *Term
	hosts map[string]*host
	lost  map[string]bool // nodes that were declared lost and don't know it
	// Ids of instances that were acknowledged, and have neither ended nor been stopped.
	runs    map[string]bool
	stopped map[string]bool
	late    []*pb.Instance // orders that are still on their way
	list    func()         // delivers a list of a node that is still on its way
	calm    bool           // nodes carry out all orders
	clock   int64
}

func (w *world) pick(what string, ids []string) string {
	if len(ids) == 0 {
		return ""
	}
	slices.Sort(ids)
	return rapid.SampledFrom(ids).Draw(w.t, what)
}

func (w *world) reachable(id string) bool { return !w.lost[id] }

func (w *world) choose() Choose {
	return func(now Now, count int) ([]Node, error) {
		ids := slices.DeleteFunc(slices.Collect(maps.Keys(w.hosts)), func(id string) bool {
			return w.lost[id] || slices.Contains(now.Except, id)
		})
		if len(ids) == 0 {
			return nil, fmt.Errorf("no node")
		}
		id := w.pick("node", ids)
		return slices.Repeat([]Node{{ID: id, Name: id, Epoch: w.hosts[id].epoch}}, count), nil
	}
}

var reactions = []string{"runs", "runs", "gives up", "runs without an answer", "is slow", "never answers"}

// order sends a call to its node, which may do anything that real ones do.
func (w *world) order(c *Call) (started bool) {
	w.clock++
	reserved := c.Reserved()
	id, h := reserved.GetInstanceId(), w.hosts[reserved.GetNodeId()]
	failure := &pb.StartFailure{InstanceId: id, Message: "no"}
	what := "runs"
	if !w.calm {
		what = rapid.SampledFrom(reactions).Draw(w.t, "order")
	}
	if what == "never answers" {
		w.late = append(w.late, reserved)
		w.term.Unanswered(c, failure, now)
		return false
	}
	i := h.accept(reserved, w.clock)
	if i == nil {
		failure.RefusedGeneration = h.refused[id]
		w.term.Refused(c, failure)
		return false
	}
	if rapid.Bool().Draw(w.t, "it reports the start") {
		w.report(h)
	}
	switch {
	case what == "is slow":
	case what == "gives up" && i.GetStatus() == startingStatus:
		h.drop(id)
		if rapid.Bool().Draw(w.t, "it reports that") {
			w.report(h)
		}
		failure.RefusedGeneration = h.refused[id]
		w.term.Refused(c, failure)
		return false
	case i.GetStatus() == startingStatus:
		i = h.put(i, running)
	}
	if what == "is slow" || what == "runs without an answer" {
		w.term.Unanswered(c, failure, now)
		return false
	}
	at := h.at()
	if rapid.Bool().Draw(w.t, "the report overtakes the answer") {
		w.report(h)
	}
	if !w.g.NodeAnswered(at, i) {
		w.term.Failed(c, failure)
		return false
	}
	w.term.Started(c, i, 1)
	w.runs[id] = fact.Live(i.GetStatus())
	return true
}

// report sends a node's changes since the last report, or all of its records.
func (w *world) report(h *host) {
	from := w.g.Position(h.id)
	if from.BootID == "" || !w.calm && rapid.IntRange(0, 4).Draw(w.t, "full") == 0 {
		w.g.NodeListed(h.id, h.at(), slices.Collect(maps.Values(h.has)))
		return
	}
	var changed []*pb.Instance
	var removed []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(h.changes[from.Seq:]))) {
		if i := h.has[id]; i != nil {
			changed = append(changed, i)
		} else {
			removed = append(removed, id)
		}
	}
	if !w.g.NodeChanged(h.id, from.Seq, h.at(), changed, removed) {
		w.t.Fatalf("a report of %s after %v was rejected", h.id, from)
	}
}

func (w *world) known() []string {
	ids := slices.Collect(maps.Keys(w.g.entries))
	for _, i := range w.g.All() {
		if w.g.entries[i.GetInstanceId()] == nil {
			ids = append(ids, i.GetInstanceId())
		}
	}
	return ids
}

func (w *world) any(what string, keep func(id string) bool) string {
	return w.pick(what, slices.DeleteFunc(w.known(), func(id string) bool { return !keep(id) }))
}

func (w *world) start() {
	id := fmt.Sprint("i", rapid.IntRange(0, 3).Draw(w.t, "id"))
	_, mine, err := w.term.Start(Start{IDs: []string{id}, Spec: &pb.InstanceSpec{Name: "web", MemoryLimitBytes: 1},
		Choose: w.choose(), Reachable: w.reachable}, now)
	if err != nil {
		return
	}
	for _, c := range mine {
		w.order(c)
	}
}

func (w *world) move() {
	id := w.any("moved", func(id string) bool { on := w.g.Get(id).GetNodeId(); return on != "" && w.reachable(on) })
	from := w.g.Get(id).GetNodeId()
	c, err := w.term.Move(id, from, w.choose())
	if err != nil || c == nil || !w.order(c) || !w.g.Holds(c.Instance) {
		return
	}
	w.hosts[from].moved(c.From)
	w.g.DuplicateStopped(c.From)
}

func (w *world) relocate() {
	waiting, _ := w.g.Waiting()
	for _, i := range waiting {
		if c, err := w.term.Relocate(i, w.reachable, w.choose()); err == nil && c != nil {
			w.order(c)
		}
	}
}

// stop stops an instance like the control plane: on its node, or with a record of this node.
func (w *world) stop() {
	id := w.any("stopped", func(id string) bool { return fact.Live(w.g.Get(id).GetStatus()) })
	i := w.g.Get(id)
	if i == nil {
		return
	}
	generation, ordered := w.term.OrderedLater(i)
	if h := w.hosts[i.GetNodeId()]; h != nil && !w.lost[h.id] {
		h.refused[id] = max(h.refused[id], i.GetGeneration())
		if known := h.has[id]; fact.Live(known.GetStatus()) {
			known = h.put(known, stopped)
			w.report(h) // a node answers once the voters have its report
			w.g.Heard(known)
		} else if known != nil {
			w.g.Heard(known)
		}
	}
	if ordered || fact.Live(w.g.Get(id).GetStatus()) || w.g.Get(id) == nil {
		w.clock++
		me, i := w.hosts["me"], proto.CloneOf(i)
		i.Generation, i.NodeId, i.NodeEpoch, i.Revision = max(i.GetGeneration(), generation)+1, "me", me.epoch, 1
		if i = me.put(i, stopped); !w.g.NodeAnswered(me.at(), i) {
			w.t.Fatalf("the stop of %s does not count", id)
		}
	}
	if w.g.Get(id).GetStatus() != stopped { // it had ended before
		w.runs[id] = false
		return
	}
	w.runs[id], w.stopped[id] = false, true
}

// end ends an acknowledged guest, or forgets one that ended.
func (w *world) end() {
	h := w.hosts[w.pick("node", slices.Collect(maps.Keys(w.hosts)))]
	id := w.pick("guest", slices.DeleteFunc(slices.Collect(maps.Keys(h.has)), func(id string) bool {
		return h.has[id].GetStatus() != running && h.has[id].GetStatus() != crashed
	}))
	switch i, shown := h.has[id], w.g.Shown(id); {
	case i.GetStatus() == running && w.runs[id] && shown.GetNodeId() == h.id && isReal(shown):
		h.put(i, crashed)
		w.runs[id] = false
	case i.GetStatus() == crashed:
		h.drop(id)
	}
}

// listLate delivers a list that a node made some time ago.
func (w *world) listLate() {
	if w.list != nil {
		w.list()
	}
	h := w.hosts[w.pick("node", slices.Collect(maps.Keys(w.hosts)))]
	at, all := h.at(), slices.Collect(maps.Values(h.has))
	w.list = func() { w.g.NodeListed(h.id, at, all) }
}

// lose declares a node lost. Later, the node learns of that.
func (w *world) lose() {
	id := w.pick("lost node", []string{"n1", "n2", "n3"})
	if w.lost[id] {
		w.comeBack(id)
		return
	}
	at := w.g.Position(id)
	w.lost[id] = true
	w.g.EpochsRaised([]*pb.Node{{NodeId: id, Epoch: w.hosts[id].epoch + 1, LostBootId: at.BootID, LostSeq: at.Seq}}, silent, now)
}

func (w *world) comeBack(id string) {
	h := w.hosts[id]
	h.epoch++
	for _, i := range slices.Collect(maps.Values(h.has)) {
		if fact.Live(i.GetStatus()) {
			h.drop(i.GetInstanceId())
		}
	}
	w.lost[id] = false
}

func (w *world) stopDuplicates() {
	ripe, _, _ := w.g.Duplicates()
	for _, d := range ripe {
		id, on := d.Copy.GetInstanceId(), d.Copy.GetNodeId()
		better := w.hosts[d.Better.GetNodeId()]
		sure := d.Sure || better.has[id].GetGeneration() >= d.Better.GetGeneration() && !w.lost[better.id]
		if sure && !w.lost[on] {
			w.hosts[on].moved(d.Copy)
			w.g.DuplicateStopped(d.Copy)
		}
	}
}

func (w *world) lead() {
	w.term.End()
	w.checkPlans()
	w.late = nil // nodes reject them from now on
	w.term = w.g.Lead()
}

func (w *world) checkPlans() {
	for id, e := range w.g.entries {
		if e.plans != nil || w.g.index.Get(id) != e.record {
			w.t.Fatalf("after the end of the leadership, %s has the plans %v", id, e.plans)
		}
	}
}

func (w *world) giveUp() {
	ids, _ := w.term.UnansweredSince(now)
	for _, id := range ids {
		c := w.term.GiveUp(id)
		if c == nil {
			continue
		}
		on, i := w.hosts[c.Reserved().GetNodeId()], c.Reserved()
		if w.lost[on.id] {
			w.term.Unanswered(c, &pb.StartFailure{}, now)
			continue
		}
		on.moved(i)
		w.term.GivenUp(c, &pb.StartFailure{})
	}
}

func (w *world) deliverLate() {
	for _, order := range w.late {
		if h := w.hosts[order.GetNodeId()]; !w.lost[h.id] {
			if i := h.accept(order, w.clock); i != nil && i.GetStatus() == startingStatus {
				h.put(i, running)
			}
		}
	}
	w.late = nil
}

// settle lets everybody finish their work, and checks the result.
func (w *world) settle() {
	w.calm = true
	w.deliverLate()
	for id := range w.lost {
		if w.lost[id] {
			w.comeBack(id)
		}
	}
	for range 5 {
		for _, id := range slices.Sorted(maps.Keys(w.hosts)) {
			h := w.hosts[id]
			for _, i := range slices.Collect(maps.Values(h.has)) {
				if i.GetStatus() == startingStatus {
					h.put(i, running)
				}
			}
			w.report(h)
		}
		w.giveUp()
		w.relocate()
		w.stopDuplicates()
		w.check("the end")
	}
	for id := range w.runs {
		var on []string
		for _, h := range w.hosts {
			if fact.Live(h.has[id].GetStatus()) {
				on = append(on, h.id)
			}
		}
		if w.runs[id] && len(on) != 1 || w.stopped[id] && len(on) > 0 {
			w.t.Fatalf("in the end, %s runs on %v, and its record is %v", id, on, w.g.Get(id))
		}
	}
	for id, e := range w.g.entries {
		if e.reserved() != nil || e.call() != nil || e.stopping() || e.hidden != nil || e.orphan != nil || len(e.duplicates) > 0 {
			w.t.Fatalf("in the end, there is still work to do with %s: %+v", id, e)
		}
	}
}

// check checks what is always true.
func (w *world) check(after string) {
	usage := map[string]fact.Usage{}
	for _, id := range w.known() {
		e := w.g.entry(id)
		i := e.counts()
		if w.g.entries[id] != nil && e.isPlain() {
			w.t.Fatalf("after %s, the entry of %s is superfluous", after, id)
		}
		if w.g.index.Get(id) != i {
			w.t.Fatalf("after %s, %v counts for %s, but %v is indexed", after, i, id, w.g.index.Get(id))
		}
		if fact.Live(i.GetStatus()) {
			u := usage[i.GetNodeId()]
			usage[i.GetNodeId()] = fact.Usage{Instances: u.Instances + 1, Memory: u.Memory + i.GetSpec().GetMemoryLimitBytes()}
		}
		for _, other := range e.duplicates {
			if fact.Live(e.record.GetStatus()) && isReal(other) && !w.g.taken(other) && fact.Merge(e.record, other) == other {
				w.t.Fatalf("after %s, the duplicate %v wins over the record %v", after, other, e.record)
			}
		}
		on := map[string]bool{e.record.GetNodeId(): e.record != nil}
		for _, other := range append(slices.Clone(e.duplicates), e.hidden) {
			if other != nil && on[other.GetNodeId()] {
				w.t.Fatalf("after %s, %s has two records on %q", after, id, other.GetNodeId())
			}
			on[other.GetNodeId()] = on[other.GetNodeId()] || other != nil
		}
	}
	for _, id := range append(slices.Collect(maps.Keys(w.hosts)), "") {
		if got := w.g.Usage(id); got.Instances != usage[id].Instances || got.Memory != usage[id].Memory {
			w.t.Fatalf("after %s, %q has the usage %v, want %v", after, id, got, usage[id])
		}
	}
	for id, runs := range w.runs {
		if i := w.g.Shown(id); runs && !fact.Live(i.GetStatus()) {
			w.t.Fatalf("after %s, %s is %v, but it was acknowledged and not stopped", after, id, i)
		}
	}
	for id := range w.stopped {
		if i := w.g.Shown(id); i.GetStatus() != stopped {
			w.t.Fatalf("after %s, %s is %v, but it was stopped", after, id, i)
		}
	}
}

// The ledger gets reports, duplicates, late orders and answers, losses and changes of the leader in
// any order. In the end, each instance that should run does so exactly once.
func TestNothingThatRunsIsForgotten(t *testing.T) {
	for range 20 { // rapid tries 100 sequences, but some combinations are rare
		rapid.Check(t, tryEvents)
	}
}

func tryEvents(t *rapid.T) {
	w := &world{t: t, g: New("me"), hosts: map[string]*host{},
		lost: map[string]bool{}, runs: map[string]bool{}, stopped: map[string]bool{}}
	for _, id := range []string{"me", "n1", "n2", "n3"} {
		w.hosts[id] = &host{id: id, has: map[string]*pb.Instance{}, refused: map[string]uint64{}}
	}
	w.term = w.g.Lead()
	events := map[string]func(){
		"start": w.start, "move": w.move, "relocation": w.relocate, "stop": w.stop, "loss": w.lose, "another leader": w.lead,
		"stop of duplicates": w.stopDuplicates, "giving up": w.giveUp, "late orders": w.deliverLate,
		"end of a guest": w.end, "late list": w.listLate,
		"report": func() { w.report(w.hosts[w.pick("reporter", slices.Collect(maps.Keys(w.hosts)))]) },
	}
	names := slices.Sorted(maps.Keys(events))
	for range rapid.IntRange(1, 40).Draw(t, "events") {
		name := rapid.SampledFrom(names).Draw(t, "event")
		events[name]()
		w.check(name)
	}
	w.settle()
}

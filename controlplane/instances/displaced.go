package instances

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	// returnLook is how often the leader checks the nodes that displaced instances wait for.
	returnLook = 2 * time.Second
	// returnAfter is how long such a node must be ready, and no drain may have taken place. So a quick
	// rolling restart ends before anything returns.
	returnAfter = 10 * time.Second
	// returnToSickAfter replaces it for a node that was set aside, because its fault may only pause.
	returnToSickAfter = 2 * time.Minute
	// returnWithin is how long instances may still return after their node has become ready.
	returnWithin = 10 * time.Minute
	// mostDisplaced keeps the list below 1 MB.
	mostDisplaced = 8000
)

// displaced is the value of [raftfsm.SettingDisplaced]: where instances ran before a drain, by id.
type displaced map[string]origin

type origin struct {
	NodeID string `json:"node"`
	// The generation that the drain gives the instance. A later one means that it has moved again.
	Generation uint64 `json:"generation"`
	// The node was set aside.
	Sick bool `json:"sick,omitempty"`
}

// wait returns how long the node must be ready until the instance returns.
func (o origin) wait() time.Duration {
	if o.Sick {
		return returnToSickAfter
	}
	return returnAfter
}

// awaits reports whether an instance is still where a drain has put it.
func (o origin) awaits(i *pb.Instance) bool {
	return fact.Live(i.GetStatus()) && i.GetGeneration() <= o.Generation && i.GetNodeId() != o.NodeID
}

// beginDrain returns the instances of a node that takes no new ones, and records their origin. No
// instance returns until endDrain.
func (b *Balancer) beginDrain(ctx context.Context, nodeID string) []*pb.Instance {
	b.mu.Lock()
	b.drains++
	b.mu.Unlock()
	b.makeWay(ctx)
	// Besides those that count on the node, there are those whose move away from it may still fail.
	byID := map[string]*pb.Instance{}
	for _, i := range slices.Concat(b.ledger.List("", nodeID), b.ledger.OnNode(nodeID)) {
		byID[i.GetInstanceId()] = i
	}
	instances := slices.Collect(maps.Values(byID))
	if err := b.noteOrigins(ctx, instances, false); err != nil {
		b.log.WarnContext(ctx, "could not record which instances a drain moves; they won't return by themselves", "err", err)
	}
	return instances
}

func (b *Balancer) endDrain() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drains, b.drainedAt = b.drains-1, time.Now()
}

func (b *Balancer) drainedRecently() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.drains > 0 || time.Since(b.drainedAt) < returnAfter
}

// noteOrigins lists the instances that a drain is about to move. An instance that an earlier drain
// has brought here keeps its first origin.
func (b *Balancer) noteOrigins(ctx context.Context, instances []*pb.Instance, sick bool) error {
	return b.editDisplaced(ctx, func(list displaced) {
		for _, i := range instances {
			o, listed := list[i.GetInstanceId()]
			if !o.awaits(i) {
				o.NodeID = i.GetNodeId()
			}
			if fact.Live(i.GetStatus()) && harmOfMove(i.GetSpec()) == "" && (listed || len(list) < mostDisplaced) {
				list[i.GetInstanceId()] = origin{o.NodeID, i.GetGeneration() + 1, sick}
			}
		}
	})
}

func (b *Balancer) readDisplaced() (displaced, error) {
	list := displaced{}
	if text := b.fsm.Setting(raftfsm.SettingDisplaced); text != "" {
		if err := json.Unmarshal([]byte(text), &list); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (b *Balancer) editDisplaced(ctx context.Context, edit func(displaced)) error {
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	done, err := b.turns.Take(ctx, listTurn)
	if err != nil {
		return err
	}
	defer done()
	list, err := b.readDisplaced()
	if err != nil {
		return err
	}
	var text []byte
	if edit(list); len(list) > 0 {
		text, err = json.Marshal(list)
	}
	if err != nil || string(text) == b.fsm.Setting(raftfsm.SettingDisplaced) {
		return err
	}
	return view.PutSetting(ctx, b.cluster, raftfsm.SettingDisplaced, string(text))
}

// KeepReturning moves displaced instances back to their nodes, while this node leads.
func (b *Balancer) KeepReturning() {
	ctx := b.term.Ctx
	if b.recovery.WaitRecovered(ctx) != nil {
		return
	}
	for readySince := map[string]time.Time{}; retry.Pause(ctx, returnLook); {
		list, err := b.readDisplaced()
		if readySince = b.checkOrigins(ctx, list, readySince); len(list) > 0 && !b.drainedRecently() {
			err = b.returnDisplaced(ctx, list, readySince)
		}
		if err != nil && ctx.Err() == nil {
			b.log.Warn("could not return instances to the nodes that were drained; retrying", "err", err)
		}
	}
}

// checkOrigins returns since when each node in the list has been ready, if it is.
func (b *Balancer) checkOrigins(ctx context.Context, list displaced, before map[string]time.Time) map[string]time.Time {
	since, asked := map[string]time.Time{}, map[string]bool{}
	for _, o := range list {
		if !asked[o.NodeID] && b.isReady(ctx, o.NodeID) {
			since[o.NodeID] = cmp.Or(before[o.NodeID], time.Now())
		}
		asked[o.NodeID] = true
	}
	return since
}

// returnDisplaced makes the returns that are due, and removes the entries that are done with. Each
// return is tried once, since a failed one may have restarted a process.
func (b *Balancer) returnDisplaced(ctx context.Context, list displaced, readySince map[string]time.Time) error {
	done, err := b.turns.Take(ctx, planTurn)
	if err != nil {
		return err
	}
	defer done()
	due, over := displaced{}, displaced{}
	for id, o := range list {
		i := b.ledger.Get(id)
		_, registered := b.fsm.Node(o.NodeID)
		switch since, ready := readySince[o.NodeID]; {
		case !registered || b.fsm.Setting(raftfsm.SettingRemoved(o.NodeID)) != "", ready && time.Since(since) > returnWithin:
			over[id] = o
		case i == nil && len(b.recovery.Missing()) > 0: // a silent node may have it
		case !o.awaits(i) && (ready || !fact.Live(i.GetStatus()) || i.GetGeneration() > o.Generation):
			over[id] = o
		case ready && time.Since(since) >= o.wait():
			due[id] = o
		}
	}
	moves, busy := b.planReturns(due)
	if len(moves) == 0 && !busy && len(due)+len(over) == len(list) { // no other return can make room for them
		maps.Copy(over, due)
	}
	for _, m := range moves {
		if b.drainedRecently() || ctx.Err() != nil {
			break
		}
		if _, err := b.carryOut(ctx, m, "return"); err != nil {
			id := m.Instance.GetInstanceId()
			over[id] = list[id]
			b.log.WarnContext(ctx, "could not return an instance to the node that was drained; wasmatrix node rebalance tries again",
				"instance_id", id, "peer", m.ToName, "err", err)
		}
	}
	return b.editDisplaced(ctx, func(now displaced) {
		maps.DeleteFunc(now, func(id string, o origin) bool { return over[id] == o })
	})
}

// planReturns also reports whether some of the instances can't move at present.
func (b *Balancer) planReturns(due displaced) (moves []placement.Move, busy bool) {
	if len(due) == 0 {
		return nil, false
	}
	nodes := b.candidates()
	residents, _ := b.residents()
	for n, r := range residents {
		o, listed := due[r.Instance.GetInstanceId()]
		residents[n].Home, residents[n].Fixed = o.NodeID, r.Fixed || !listed
		busy = busy || listed && (r.Fixed || slices.ContainsFunc(nodes, func(c placement.Candidate) bool {
			return c.Refusal != "" && (c.NodeID == o.NodeID || c.NodeID == r.Instance.GetNodeId())
		}))
	}
	return placement.Balance(nodes, residents), busy
}

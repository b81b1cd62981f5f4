package raftcopy

import (
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The states of a [pb.Damage].
const (
	Healing = "healing"
	Healed  = "healed"
	Lost    = "lost"
)

var states = map[damage.State]string{damage.Found: Healing, damage.Healed: Healed, damage.Lost: Lost}

// Describe converts findings to their messages.
func Describe(findings []damage.Finding) (all []*pb.Damage) {
	for _, f := range findings {
		all = append(all, &pb.Damage{Part: f.Part, Cause: f.Cause, State: states[f.State]})
	}
	return all
}

// tell logs a change of a damaged part, and records it as an event.
func (g *Guard) tell(f damage.Finding) {
	var kind string
	switch f.State {
	case damage.Found:
		kind = "data.damaged"
		g.cfg.Log.Warn("this node's copy is damaged; looking for a good one on the other voters", "part", f.Part, "err", f.Cause)
	case damage.Lost:
		kind = "data.lost"
		g.cfg.Log.Error("this node's copy is damaged, and no other voter has a good one; `wasmatrix status` says what to do",
			"part", f.Part, "err", f.Cause)
	case damage.Healed:
		kind = "data.healed"
		g.cfg.Log.Info("this node's copy is good again", "part", f.Part)
	}
	if g.cfg.Event != nil {
		g.cfg.Event(kind, map[string]string{"group": g.cfg.Group, "part": f.Part, "reason": f.Cause})
	}
}

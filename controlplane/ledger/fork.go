package ledger

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// forks returns instances that are superfluous, because two updates have replaced the same one.
// That happens if all voters who knew of the first replacement restart while its node is down. The
// newest instance stays. Instances whose predecessors have not ended yet are decided later.
func (g *Ledger) forks(live []*pb.Instance) (found []Replacement) {
	type heir struct {
		instance *pb.Instance
		updateID string
	}
	live = slices.DeleteFunc(slices.Clone(live), func(i *pb.Instance) bool { return len(i.GetSpec().GetReplaces()) == 0 })
	slices.SortFunc(live, func(a, b *pb.Instance) int {
		return cmp.Or(b.GetCreatedAt().AsTime().Compare(a.GetCreatedAt().AsTime()), cmp.Compare(a.GetInstanceId(), b.GetInstanceId()))
	})
	heirs := map[string]heir{} // by the id of a predecessor, the newest
	for _, i := range live {
		var newer *pb.Instance
		ancestry := g.ancestry(i)
		for id, updateID := range ancestry {
			if h, ok := heirs[id]; ok && h.updateID != updateID {
				newer = h.instance
			}
		}
		if newer != nil {
			found = append(found, Replacement{newer, i})
			continue
		}
		for id, updateID := range ancestry {
			heirs[id] = heir{i, updateID}
		}
	}
	return found
}

// ancestry returns for each predecessor of an instance the first update that replaced it. It
// returns nil if one of them is live.
func (g *Ledger) ancestry(i *pb.Instance) map[string]string {
	updates := map[string]string{}
	for chain := []*pb.Instance{i}; len(chain) > 0; chain = chain[1:] {
		for _, id := range chain[0].GetSpec().GetReplaces() {
			old := g.index.Get(id)
			if fact.Live(old.GetStatus()) {
				return nil
			}
			if _, seen := updates[id]; !seen {
				chain = append(chain, old)
			}
			updates[id] = chain[0].GetSpec().GetUpdateId()
		}
	}
	return updates
}

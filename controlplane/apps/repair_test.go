package apps

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// A repair that can't start all instances fails, and is not tried again.
func TestRepairEvictsPreviewsOnlyIfItThenFitsAndBeginsOnlyWithRoom(t *testing.T) {
	for _, c := range []struct {
		previews, wanted int // the cluster has room for four
		begins, evicts   bool
	}{{3, 1, true, false}, {4, 1, false, true}, {4, 5, false, false}} {
		synctest.Test(t, func(t *testing.T) {
			r, shop := servesShop(t), rig.ReleaseOf(rig.SpecOf("shop"))
			shop.Components[0].Count = uint32(c.wanted)
			r.Put(raftfsm.PutRelease(shop))
			for at, n := range r.FSM.Nodes() {
				n = proto.CloneOf(n)
				n.Limits = &pb.NodeLimits{MaxInstances: 1}
				rig.Write(t, r.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: n}}})
				if at < c.previews {
					i := rig.Instance(uuid.NewString(), n.GetNodeId(), 1, 1, rig.Running)
					i.Spec = rig.SpecOf(fmt.Sprint("shop-", at), rig.PreviewOfShop)
					r.s.Ledger.Heard(i)
				}
			}
			err := r.apps.rollouts.repairApp("shop", true)
			began, evicts := len(r.FSM.Releases("shop")) > 1, false
			go r.evictor.Run(func(context.Context, []*pb.Instance, func(*pb.Release, *pb.Instance)) error {
				evicts = true
				return errors.New("the eviction ends here")
			})
			synctest.Wait()
			if began != c.begins || (err == nil) != c.begins || evicts != c.evicts || errors.Is(err, errEvicting) != c.evicts {
				t.Errorf("%+v: began: %t, evicts: %t, %v", c, began, evicts, err)
			}
		})
	}
}

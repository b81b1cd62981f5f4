package controlplane

import (
	"testing"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// In seed 203252, two voters knew the same version of a journal that had lost its end. The leader
// took the records of the one that answered first, which had missed a stop.
func TestOutdatedJournalIsReplacedByTheNewestCopy(t *testing.T) {
	for _, newest := range []string{"n1", "n2"} {
		s, _, c := leads(t)
		rig.SurroundingsOf(s.View).Cluster = rig.ThreeVoters{Cluster: c, Leader: "me"}
		voters := map[string]rpc.Conn{}
		for _, id := range []string{"n1", "n2"} {
			voter, server := beside(s, id, s.Cluster, ""), grpc.NewServer()
			if rig.HearOfN3(voter.View, 228); id == newest {
				rig.HearOfN3(voter.View, 229)
			}
			voter.Ledger.JournalHeard("n3", &pb.JournalState{Version: 17})
			voter.Register(server)
			voters[id] = rig.DialServed(t, server)
		}
		rig.SurroundingsOf(s.View).Dial = func(nodeID, _ string) (rpc.Conn, error) { return voters[nodeID], nil }
		if _, err := s.Copies.AskForLaterLife(t.Context(), "n3", 15); err != nil || s.Ledger.Position("n3").Seq != 229 {
			t.Errorf("%s has change 229, and the leader %d: %v", newest, s.Ledger.Position("n3").Seq, err)
		}
	}
}

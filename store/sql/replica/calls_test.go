package replica

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestEarlierResultsAreRememberedWhereEachLeaderFindsThem(t *testing.T) {
	t.Parallel()
	for _, upgraded := range []bool{true, false} {
		g := &Group{KeepEarlierResults: func() bool { return upgraded }}
		remember := func(rows int) *pb.CommittedCall {
			earlier := []*pb.EarlierStatement{{Changes: 3, Outcome: &pb.SQLOutcome{Rows: make([]byte, rows)}}}
			return g.remember(Call{earlier: earlier}, &capability.Result{LastInsertID: 7})
		}
		call := remember(10)
		r, err := recall(call)
		if err != nil || len(r.Earlier) != 1 || r.Earlier[0].GetChanges() != 3 || r.LastInsertID != 7 || len(r.Columns) > 0 {
			t.Errorf("upgraded is %t: recalled %+v, %v", upgraded, r, err)
		}
		if inField := len(call.GetEarlier()) > 0; inField != upgraded {
			t.Errorf("upgraded is %t: remembered %v", upgraded, call)
		}
		if large := remember(maxOutcome); !large.GetIncomplete() || resultBytes(large) > 0 {
			t.Errorf("upgraded is %t: %d bytes of a large result are remembered", upgraded, resultBytes(large))
		}
	}
}

package leadership

import (
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The leader may acknowledge a start without asking the voters again only if the answers to its
// orders prove the same.
func TestStartAnswersProveTheTermOfMostVoters(t *testing.T) {
	on := func(node string, term uint64) *ledger.Call {
		return &ledger.Call{Instance: &pb.Instance{NodeId: node}, Term: term}
	}
	refused := &ledger.Call{Failure: &pb.StartFailure{}}
	three, five := []string{"me", "n1", "n2"}, []string{"me", "n1", "n2", "n3", "n4"}
	for what, c := range map[string]struct {
		voters []string
		calls  []*ledger.Call
		want   bool
	}{
		"a voter in the term":                                 {three, []*ledger.Call{on("n1", 7)}, true},
		"each on a voter in the term":                         {three, []*ledger.Call{on("n1", 7), on("n2", 7)}, true},
		"one of two voters":                                   {three[:2], []*ledger.Call{on("n1", 7)}, true},
		"a voter in a later term":                             {three, []*ledger.Call{on("n1", 8)}, false},
		"a voter whose version does not report its term":      {three, []*ledger.Call{on("n1", 0)}, false},
		"one voter in the term and one in a later term":       {three, []*ledger.Call{on("n1", 7), on("n2", 8)}, false},
		"a node that is not a voter":                          {three, []*ledger.Call{on("n3", 7)}, false},
		"this node alone":                                     {three, []*ledger.Call{on("me", 7)}, false},
		"two of five":                                         {five, []*ledger.Call{on("n1", 7)}, false},
		"a voter in the term, and a node that is not a voter": {three[1:], []*ledger.Call{on("n1", 7)}, false},
		"a voter in the term, and one that refused":           {three, []*ledger.Call{on("n1", 7), refused}, true},
		"one known before, which is confirmed separately": {three,
			[]*ledger.Call{ledger.Finished(&pb.Instance{NodeId: "n1"}, nil)}, false},
	} {
		calls := map[string]*ledger.Call{}
		for n, call := range c.calls {
			calls[fmt.Sprint(n)] = call
		}
		if got := mostAnsweredIn(7, "me", c.voters, calls); got != c.want {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}

package scope

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestTokenForAnAppSeesNoMemoryOfOthers(t *testing.T) {
	figures := &pb.MemoryBudget{Apps: map[string]int64{"bank": 4711}, Purposes: map[string]int64{"guests": 4711}}
	for _, resp := range []proto.Message{
		&pb.GetClusterStatusResponse{MemoryBudgets: map[string]*pb.MemoryBudget{"n1": figures}},
		&pb.ListMembersResponse{Members: []*pb.Member{{}, {Vitals: &pb.NodeVitals{MemoryBudget: figures}}}},
	} {
		err := Calls{}.Response(&pb.User{Apps: shop}, resp)
		if text := prototext.Format(resp); err != nil || strings.Contains(text, "bank") || strings.Contains(text, "4711") {
			t.Errorf("%T has %s, with the error %v", resp, text, err)
		}
	}
	if len(figures.GetApps()) != 1 {
		t.Error("the leader's own figures were changed")
	}
}

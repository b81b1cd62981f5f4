package placement

import (
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestObjectsGetAnInstanceWhereTheyMayRun(t *testing.T) {
	for _, test := range []struct{ has, host, from string }{
		{"leader,leader,b", "c", "leader"}, {"leader,agent", "b", "agent"}, {"b,c", "leader", "b"},
		{"leader,b", "c", ""}, {"leader,leader", "leader", ""}, {"", "leader", ""},
	} {
		var named []*pb.Instance
		for node := range strings.FieldsSeq(strings.ReplaceAll(test.has, ",", " ")) {
			named = append(named, &pb.Instance{NodeId: node})
		}
		if from := Spare(named, []string{"leader", "b", "c"}, test.host).GetNodeId(); from != test.from {
			t.Errorf("%+v: it comes from %q", test, from)
		}
	}
}

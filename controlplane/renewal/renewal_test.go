package renewal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// records returns an instance of "web" for each word. Their ids are 0, 1 and so on.
func records(words string) (all []*pb.Instance) {
	for n, word := range strings.Fields(words) {
		state := &pb.SecretState{Versions: map[string]string{"key": word}}
		i := &pb.Instance{
			InstanceId: fmt.Sprint(n), NodeId: word, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING, SecretState: state,
			Spec: &pb.InstanceSpec{Name: "web", Secrets: map[string]string{"A": "key", "B": "key"}},
		}
		switch word {
		case "failed-new", "failed-old":
			state.Error, state.FailedVersions = "trap", map[string]string{"key": strings.TrimPrefix(word, "failed-")}
		case "starting":
			i.SecretState = nil
		case "orphan":
			i.NodeId = ""
		case "ended":
			i.Status = pb.InstanceStatus_INSTANCE_STATUS_STOPPED
		case "once":
			i.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}
		}
		all = append(all, i)
	}
	slices.Reverse(all)
	return all
}

func TestInstancesTakeTurns(t *testing.T) {
	for _, c := range []struct {
		instances, next   string
		outdated, pending uint32
		err               string
	}{
		{"new", "", 0, 0, ""},
		{"new old older", "1", 2, 2, ""},
		{"away old", "1", 2, 2, ""},
		{"starting", "", 1, 1, ""},
		{"orphan ended once", "", 1, 0, ""},
		{"new failed-new old", "", 2, 0, "trap"},
		{"failed-old old", "0", 2, 2, ""},
	} {
		v := NewView(map[string]*pb.Secret{"key": {Version: "new"}}, records(c.instances))
		next := v.Next(func(node string) bool { return node != "away" && node != "" })["web"].GetInstanceId()
		if s := v.Statuses()["key"]; next != c.next || s.Outdated != c.outdated || s.Pending != c.pending || s.Error != c.err {
			t.Errorf("%+v: next is %q, status %v", c, next, s)
		}
	}
}

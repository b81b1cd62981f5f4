package renewal

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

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

func allProven(*pb.Instance) bool { return true }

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
		{"new failed-new old", "", 2, 0, "the new value is stored, but a guest failed with it: trap"},
		{"failed-old old", "0", 2, 2, ""},
	} {
		v := NewView(map[string]*pb.Secret{"key": {Version: "new"}}, records(c.instances), allProven, time.Now())
		next := v.Next(func(node string) bool { return node != "away" && node != "" })["web"].GetInstanceId()
		if s := v.Statuses()["key"]; next != c.next || s.Outdated != c.outdated || s.Pending != c.pending || s.Error != c.err {
			t.Errorf("%+v: next is %q, status %v", c, next, s)
		}
	}
}

func TestValueIsTakenBackWhileSomebodyWaitsForItsResult(t *testing.T) {
	changed, all := time.Unix(1000, 0), records("new failed-new")
	working := all[0].GetSecretState().GetVersions()["key"]
	for _, c := range []struct {
		after            time.Duration
		release          string
		waits, takenBack bool
	}{
		{quietFor / 2, "", true, false}, {quietFor, "", true, true},
		{TakeBackWithin, "", false, false}, {quietFor, "7", false, false},
	} {
		secrets := map[string]*pb.Secret{"key": {
			Version: "new", ChangedAt: timestamppb.New(changed), ReleaseId: c.release, Earlier: []*pb.Secret{{Version: working}},
		}}
		v := NewView(secrets, all, allProven, changed.Add(c.after))
		if v.Unfinished() != c.waits || (v.Statuses()["key"].Pending > 0) != c.waits || (len(v.TakenBack()) > 0) != c.takenBack {
			t.Errorf("%+v: the status is %v, and taken back are %v", c, v.Statuses(), v.TakenBack())
		}
		if !c.takenBack {
			continue
		}
		v = NewView(v.TakenBack(), all, allProven, changed.Add(c.after))
		next, status := v.Next(func(string) bool { return true })["web"], v.Statuses()["key"]
		if next.GetInstanceId() != "0" || status.Pending != 1 || !strings.Contains(status.Error, "taken back") {
			t.Errorf("afterwards, next is %v, and the status is %v", next, status)
		}
	}
}

// A node could undo any secret with a forged record, and an instance that had missed a change
// brought back the value before that change.
func TestOnlyAProvenUserTakesBackOnlyTheLastChange(t *testing.T) {
	changed := time.Unix(1000, 0)
	earlier := []*pb.Secret{{Version: "2"}, {Version: "1"}}
	secret := &pb.Secret{Version: "new", ChangedAt: timestamppb.New(changed), Earlier: earlier}
	for _, c := range []struct {
		name    string
		proven  bool
		working map[string]string
		want    []string
	}{
		{"forged record", false, map[string]string{"key": "2"}, nil},
		{"secret of another app", true, map[string]string{"key": "2", "other": "2"}, []string{"key"}},
		{"missed change", true, map[string]string{"key": "1"}, nil},
	} {
		all := records("failed-new")
		all[0].SecretState.Versions = c.working
		proven := func(*pb.Instance) bool { return c.proven }
		v := NewView(map[string]*pb.Secret{"key": secret, "other": secret}, all, proven, changed.Add(quietFor))
		if got := slices.Sorted(maps.Keys(v.TakenBack())); !slices.Equal(got, c.want) {
			t.Errorf("%s: taken back are %v, want %v", c.name, got, c.want)
		}
	}
}

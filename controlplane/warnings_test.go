package controlplane

import (
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestWarningsNameWhatToChange(t *testing.T) {
	const two = "only two nodes are alive, so nothing moves if one of them is lost: start a third one"
	blocked := func(between string) string {
		return "UDP port 7400 is blocked between " + between + ", so failures are noticed late: allow it in the firewalls"
	}
	type silent map[string][]string // by node: those that don't answer it
	for name, test := range map[string]struct {
		alive, dead []string
		silent      silent
		want        []string
	}{
		"one node":                 {[]string{"a"}, nil, nil, nil},
		"two nodes":                {[]string{"a", "b"}, nil, nil, []string{two}},
		"two nodes and a dead one": {[]string{"a", "b"}, []string{"c"}, nil, []string{two}},
		"three nodes":              {[]string{"a", "b", "c"}, nil, nil, nil},
		"the firewall of c": {
			[]string{"a", "b", "c"}, nil, silent{"a": {"c"}, "b": {"c"}, "c": {"a", "b"}},
			[]string{blocked("c and a, b")},
		},
		"only a noticed it": {[]string{"a", "b", "c"}, nil, silent{"a": {"c"}}, []string{blocked("a and c")}},
		"the firewalls of c and d": {
			[]string{"a", "b", "c", "d"}, nil, silent{"c": {"a", "b", "d"}, "d": {"a", "b"}},
			[]string{blocked("c and a, b, d"), blocked("d and a, b")},
		},
		"the dead one is no matter": {[]string{"a", "b", "c"}, []string{"d"}, silent{"a": {"d"}}, nil},
		"many": {
			[]string{"a", "b", "c", "d", "e", "f"}, nil, silent{"f": {"a", "b", "c", "d", "e"}},
			[]string{blocked("f and a, b, c, others")},
		},
	} {
		var members []*pb.Member
		for _, id := range test.alive {
			members = append(members, &pb.Member{
				NodeId: "id-" + id, Name: id, State: "alive", GossipAddr: "10.0.0.5:7400",
				Vitals: &pb.NodeVitals{UdpSilentIds: ids(test.silent[id])},
			})
		}
		for _, id := range test.dead {
			members = append(members, &pb.Member{NodeId: "id-" + id, Name: id, State: "dead"})
		}
		if got := warnings(members, func(string, string) bool { return false }).Texts(); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func ids(names []string) (all []string) {
	for _, name := range names {
		all = append(all, "id-"+name)
	}
	return all
}

func TestAbandonedRestoreWarnsThatTheLimitInS3IsLifted(t *testing.T) {
	r, pause := servesShop(t), rig.ReleaseOf(rig.SpecOf("shop"))
	pause.Number, pause.Cause = 2, release.Pause
	r.Put(raftfsm.PutRelease(pause))
	for _, limit := range []int64{0, 1 << 30} {
		r.Put(raftfsm.PutBlobStorage(&pb.BlobStorageSettings{HistoryLimitBytes: limit}))
		if got := r.s.pausedApps().Texts(); len(got) != 1 || strings.Contains(got[0], "limit in S3") != (limit > 0) {
			t.Errorf("with a limit of %d: %q", limit, got)
		}
	}
}

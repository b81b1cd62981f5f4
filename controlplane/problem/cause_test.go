package problem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestProblemsOfADeadNodeStandBelowIt(t *testing.T) {
	members := []api.Member{{Name: "b", State: "suspect"}, {Name: "c", NodeID: "id", Role: "voter", State: "dead"}}
	records := []*pb.Instance{
		{Spec: &pb.InstanceSpec{Name: "shop.api"}, LostNodeIds: []string{"id"}}, {Spec: &pb.InstanceSpec{Name: "job"}, NodeName: "c"},
		{Spec: &pb.InstanceSpec{Name: "blog.api"}, NodeName: "b"},
	}
	app := func(name string, running uint32) *pb.Problem {
		components := []api.Component{{InstanceName: name + ".api", Count: 2, Running: running}}
		return OfApps([]api.App{{Name: name, Release: 1, Releases: []api.Release{{}}, Components: components}})[0]
	}
	other := func(level, kind, subject string) *pb.Problem {
		return &pb.Problem{Level: level, Kind: kind, Subject: subject, App: appOf(subject)}
	}
	const well, lacking = "the other nodes have taken over", "not all of its apps have recovered"
	for _, c := range []struct {
		p       *pb.Problem
		later   time.Duration
		follows bool
		meaning string
	}{
		{other(Warning, Copy, "c away"), time.Hour, true, well},
		{other(Warning, Copy, "b away"), 0, false, well},
		{other(Warning, Cluster, "failover"), time.Minute, true, well},
		{other(Warning, Cluster, "failover"), -time.Hour, false, well},
		{other(Warning, Cluster, "restoring"), 0, false, well},
		{other(Warning, Route, "shop"), 0, true, lacking},
		{other(Warning, Route, "shop"), time.Hour, false, well},
		{other(Warning, Route, "blog"), 0, false, well},
		{other(Critical, Instance, "lost job"), 0, true, lacking},
		{other(Critical, Instance, "unknown"), 0, true, lacking},
		{other(Critical, Instance, "crashed job"), 0, false, well},
		{other(Critical, Quorum, ""), 0, false, "its instances can't move while there is no leader"},
		{app("shop", 0), 0, true, "shop.api can't run"},
		{app("shop", 1), 0, true, lacking},
		{app("blog", 0), 0, false, well},
	} {
		c.p.Since, c.p.Cause = timestamppb.New(noon.Add(c.later)), "stale"
		all := append(OfNodes(api.Status{Voters: []string{"a", "b", "c"}}, members), c.p).After(nil, noon)
		all.NoteCauses(members, records, c.p.GetKind() != Quorum, nil, noon)
		groups := api.ByCause(api.FromProblems(all))
		dead := groups[slices.IndexFunc(groups, func(g api.Cause) bool { return g.Subject == "c" })]
		want := map[bool]int{false: 1, true: 2}[c.follows] // the margin of the quorum is one
		if len(dead.Consequences) != want || len(groups) != len(all)-want ||
			!strings.HasPrefix(dead.Text, "Node c is dead: "+c.meaning+". Start it again") {
			t.Errorf("%v: %+v", c.p, groups)
		}
	}
}

func TestProblemThatOutlastsItsCauseCountsAsNew(t *testing.T) {
	earlier := List{{Kind: Copy, Cause: "node c", Since: timestamppb.New(noon)}, {Kind: Disk, Since: timestamppb.New(noon)}}
	later := noon.Add(time.Hour)
	all := List{{Kind: Copy}, {Kind: Disk}}.After(earlier, later)
	all.NoteCauses(nil, nil, true, earlier, later)
	if !all[0].GetSince().AsTime().Equal(later) || !all[1].GetSince().AsTime().Equal(noon) {
		t.Error(all)
	}
}

func TestRefusedRunIsNoProblem(t *testing.T) {
	crashed := func(startError string, started *timestamppb.Timestamp) List {
		i := &pb.Instance{Status: pb.InstanceStatus_INSTANCE_STATUS_CRASHED, StartError: startError, StartedAt: started}
		return OfInstances(api.Status{}, []*pb.Instance{i}, nil)
	}
	got := [...]int{len(crashed("X", nil)), len(crashed("", nil)), len(crashed("X", timestamppb.Now()))}
	if got != [...]int{0, 1, 1} {
		t.Error(got)
	}
}

package problem

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func TestEachTroubleIsAProblem(t *testing.T) {
	voters := api.Status{Voters: []string{"a", "b", "c"}}
	node := func(role, state, version string) List {
		return OfNodes(voters, []api.Member{
			{Name: "a", State: "alive", Version: "v1"}, {Name: "c", Role: role, State: state, Version: version},
		})
	}
	shop := func(state string, running uint32) []api.App {
		return []api.App{{
			Name: "shop", Release: 1, Releases: []api.Release{{Number: 1, State: state, StartedAt: &noon}},
			Components: []api.Component{{InstanceName: "shop.api", Count: 2, Running: running}},
		}}
	}
	route := func(errors float64) []api.Route {
		return []api.Route{{Name: "shop.api", Requests: api.CallRates{CallsPerSecond: 20, ErrorsPerSecond: errors}}}
	}
	crashed := func(app string, after time.Duration) List {
		return OfInstances(api.Status{Instances: map[string]uint32{"crashed": 1, "restarting": 3}}, []*pb.Instance{{
			Spec: &pb.InstanceSpec{App: app}, Status: pb.InstanceStatus_INSTANCE_STATUS_CRASHED,
			FinishedAt: timestamppb.New(noon.Add(after)),
		}}, shop("succeeded", 2))
	}
	for name, c := range map[string]struct {
		got  List
		want string
	}{
		"a node has left": {node("agent", "left", "v0"), ""},
		"a dead voter":    {node("voter", "dead", "v1"), "critical Node c is dead.*note 1 of 3 voters dead.*"},
		"a drain":         {node("voter", "draining", "v1"), "note Node c is draining.*"},
		"two versions":    {node("voter", "alive", "v2"), "warning .*versions: v1, v2.*"},
		"a whole app":     {OfApps(shop("succeeded", 2)), ""},
		"a deploy":        {OfApps(shop("running", 0)), ""},
		"an incomplete app": {
			OfApps(shop("succeeded", 1)), "warning shop.api has only 1 of 2 instances: see `wasmatrix logs shop.api`[^%]*",
		},
		"an app is down":     {OfApps(shop("succeeded", 0)), "critical No instance of shop.api.*"},
		"few requests fail":  {OfRoutes(route(1), nil), ""},
		"many requests fail": {OfRoutes(route(5), nil), "warning 25% of the requests.*"},
		"maintenance":        {OfRoutes(route(20), []api.App{{Name: "shop", Maintenance: true}}), ""},
		"a crash":            {crashed("shop", 1), "critical 1 instance crashed.*warning 3 instances are waiting.*"},
		"a mended crash":     {crashed("shop", -1), "warning 3 instances.*"},
		"another's crash":    {crashed("shopper", -1), "critical.*"},
		"a failed run": {OfInstances(voters, []*pb.Instance{{
			Spec: &pb.InstanceSpec{Name: "report"}, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
			ScheduledRuns: &pb.ScheduledRuns{LastResult: pb.RunResult_RUN_RESULT_FAILED, LastError: "exit code 3"},
		}}, nil), "warning The last run of report has failed .exit code 3.*"},
		"its next run": {StillFailed(List{{Kind: Schedule, Link: "/instances/1", Text: "failed"}}, []*pb.Instance{{
			InstanceId: "1", Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
			ScheduledRuns: &pb.ScheduledRuns{LastResult: pb.RunResult_RUN_RESULT_RUNNING},
		}}), " failed"},
		"jobs": {
			OfData(Data{Queues: []*pb.Queue{{Name: "shop/mail", Dead: 2, Lag: durationpb.New(time.Hour)}}}),
			"warning Dead jobs.*no worker.*",
		},
		"full keys": {
			OfData(Data{Keys: []*pb.KeyBucket{{Name: "a", UsedBytes: 9, QuotaBytes: 10}, {UsedBytes: 9}}}),
			"warning .* a has used 90%[^%]*",
		},
		"many full databases": {
			OfData(Data{Databases: slices.Repeat([]*pb.Database{{SizeBytes: 8, QuotaBytes: 10}}, 100)}),
			"([^%]*80%){20}[^%]*kind quota: 80",
		},
	} {
		var got strings.Builder
		for _, p := range c.got.After(nil, noon) {
			got.WriteString(p.GetLevel() + " " + p.GetText())
		}
		if !regexp.MustCompile("^" + c.want + "$").MatchString(got.String()) {
			t.Errorf("%s: %q, want %q", name, &got, c.want)
		}
	}
}

func TestProblemStaysTheSameWhileItsNumbersChange(t *testing.T) {
	var first, second List
	first.AddTexts(Warning, Copy, "n2 lacks 1 blob")
	second.AddTexts(Warning, Copy, "n2 lacks 1,200 blobs", "n3 lacks 1 blob")
	got := second.After(first.After(nil, noon), noon.Add(time.Hour))
	if !got[0].GetSince().AsTime().Equal(noon) || got[1].GetSince().AsTime().Equal(noon) {
		t.Error(got)
	}
}

package problem

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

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
	data := func(d Data) List { return OfData(d, nil, shop("succeeded", 2)) }
	cases{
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
		"jobs": {
			data(Data{Queues: []*pb.Queue{{Name: "shop/mail", Dead: 2, Lag: durationpb.New(time.Hour)}}}),
			"warning Dead jobs.*no worker.*",
		},
		"full keys": {
			data(Data{Keys: []*pb.KeyBucket{{Name: "shop", UsedBytes: 9, QuotaBytes: 10}, {UsedBytes: 9}}}),
			"warning .* shop has used 90%[^%]*",
		},
		"many full databases": {
			data(Data{Databases: slices.Repeat([]*pb.Database{{Name: "shop", SizeBytes: 8, QuotaBytes: 10}}, 100)}),
			"([^%]*80%){20}[^%]*kind quota: 80",
		},
	}.check(t)
}

// cases has lists of problems, and patterns for their levels and texts.
type cases map[string]struct {
	got  List
	want string
}

func (all cases) check(t *testing.T) {
	t.Helper()
	for name, c := range all {
		var got strings.Builder
		for _, p := range c.got.After(nil, noon) {
			got.WriteString(p.GetLevel() + " " + p.GetText())
			if p.GetGrace() != nil {
				got.WriteString(" after " + p.GetGrace().AsDuration().String())
			}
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

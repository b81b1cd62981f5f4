package release

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// componentsFor returns components for words such as "server=2": a kind, with a version or "off".
func componentsFor(words string) (all []*pb.Component) {
	routes, database := []*pb.HTTPRoute{{Path: "/"}}, []*pb.Grant{{CapabilityId: "sql", Permissions: []string{"sql:read"}}}
	for word := range strings.FieldsSeq(words) {
		kind, version, _ := strings.Cut(word, "=")
		spec := map[string]*pb.InstanceSpec{
			"server": {Process: true, Volume: "/data", Http: routes}, "bot": {Process: true}, "pool": {Http: routes, Grants: database},
			"plain": {Http: routes}, "site": {Static: true, Http: routes}, "cron": {Schedule: "@daily", Grants: database},
			"step": {ReleaseStep: true, RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}},
		}[kind]
		spec.Name, spec.ModuleHash = "shop."+kind, version
		c := &pb.Component{Name: kind, Spec: fact.WithDefaults(spec), Count: 1}
		if version == "off" {
			c.Count = 0
		}
		all = append(all, c)
	}
	return all
}

func TestTrialComesBeforeAProcessStopsOrDataChanges(t *testing.T) {
	for _, c := range []struct {
		running, next string
		migrates      bool
		want          string // with ? if it is unchanged, and + if it has no running version
	}{
		{"", "server=1 step=1", false, ""},
		{"", "server=1 site=1 step=1", true, "step+ server+"},
		{"server=1", "server=2", false, "server"},
		{"bot=1", "bot=2", false, "bot"},
		{"server=1", "server=off", false, ""},
		{"server=off", "server=2", false, "server+"},
		{"pool=1 server=1", "pool=2 server=1", false, ""},
		{"pool=1 server=1", "pool=2 server=2", false, "pool server"},
		{"pool=1 server=1", "pool=1 server=2", false, "server"},
		{"cron=1 plain=1 pool=1 server=1 site=1", "cron=2 plain=1 pool=1 server=1 site=2", true, "pool? server?"},
		{"pool=1 step=1", "pool=1 step=2", false, "step pool?"},
	} {
		var h History
		if c.running != "" {
			h = History{{App: "shop", Number: 1, Components: componentsFor(c.running), State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}}
		}
		records := func(name string) (named []*pb.Instance) {
			for _, one := range h.Current().GetComponents() {
				if one.GetSpec().GetName() == name && lasting(one) > 0 {
					spec := one.GetSpec()
					named = append(named, &pb.Instance{InstanceId: name, Spec: spec, Grants: spec.GetGrants(), Status: running})
				}
			}
			return named
		}
		next := &pb.Release{App: "shop", ReleaseId: uuid.NewString(), Components: componentsFor(c.next)}
		next.Steps = Steps(next)
		h.Plan(next, records)
		var got []string
		for _, run := range h.Trial(next, c.migrates, records) {
			marks := map[bool]string{true: "?"}[run.GetUnchanged()] + map[bool]string{true: "+"}[run.GetRunning() == nil]
			got = append(got, run.GetComponent()+marks)
		}
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("from %q to %q, with migrations %v: tries %q, want %q", c.running, c.next, c.migrates, got, c.want)
		}
	}
}

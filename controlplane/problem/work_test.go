package problem

import (
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// parse reads messages in the text format.
func parse[T any](texts ...string) (all []*T) {
	for _, text := range texts {
		m := new(T)
		if err := prototext.Unmarshal([]byte(text), any(m).(proto.Message)); err != nil {
			panic(err)
		}
		all = append(all, m)
	}
	return all
}

const running = `instance_id:"1" status:INSTANCE_STATUS_RUNNING `

func TestOnlyFailuresThatNobodyKnowsOfAreProblems(t *testing.T) {
	deployed := time.Unix(100, 0)
	apps := []api.App{{Name: "shop", Release: 1, Releases: []api.Release{
		{Number: 2, ReleaseID: "bad", State: "failed", EndedAt: &noon}, {Number: 1, State: "succeeded", StartedAt: &deployed},
	}}}
	of := func(texts ...string) List { return OfInstances(api.Status{}, parse[pb.Instance](texts...), apps) }
	const crashed = `status:INSTANCE_STATUS_CRASHED last_error:"given up" finished_at{seconds:200} `
	const waits = `status:INSTANCE_STATUS_RESTARTING node_id:"n" restart_at{} `
	preview := of(crashed + `spec{app:"shop" name:"shop.api"}`)
	preview.MutePreviews(func(app string) bool { return app == "shop" })
	cases{
		"two names": {
			of(crashed+`spec{name:"a"}`, crashed+`spec{name:"a"}`, crashed+`spec{app:"shop" name:"shop.api"}`),
			"critical 2 instances crashed.*critical 1 instance crashed.*shop.api.: given up. See `wasmatrix logs shop.api`[^%]*",
		},
		"a preview":       {preview, "note 1 instance crashed.*"},
		"a later deploy":  {of(`status:INSTANCE_STATUS_CRASHED finished_at{seconds:99} spec{app:"shop"}`), ""},
		"a later run":     {of(crashed+`spec{name:"a"}`, running+`spec{name:"a"} created_at{seconds:201}`), ""},
		"a failed deploy": {of(crashed + `spec{app:"shop" update_id:"bad"}`), ""},
		"a removed app":   {of(crashed + `spec{app:"gone"}`), ""},
		"exec":            {of(crashed + `spec{app:"shop" exec:true}`), ""},
		"run --attach":    {of(crashed + `spec{attached:true}`), ""},
		"a repetition":    {of(waits + `exit_code:0`), ""},
		"a crash loop":    {of(waits + `exit_code:1`), "warning 1 instance is waiting.*"},
	}.check(t)
}

func TestWorkThatWasGivenUpIsAProblemUntilItIsDone(t *testing.T) {
	now := time.Unix(7200, 0)
	runs := func(earlier List, text string, others ...string) List {
		own := running + `spec{name:"a" schedule:"@hourly" replaces:"0"} created_at{seconds:5} scheduled_runs{` + text + `}`
		return OfSchedules(parse[pb.Instance](append(others, own)...), earlier, now)
	}
	const failure = `last_result:RUN_RESULT_FAILED last_error:"no" `
	const old = `instance_id:"0" spec{name:"a"} scheduled_runs{` + failure
	beside := func(text string) List {
		job := running + `spec{name:"a" schedule:"@hourly" volume:"/" acts_for:"web"} scheduled_runs{` + text + `}`
		return OfSchedules(parse[pb.Instance](job), nil, now)
	}
	failed, live := runs(nil, failure), parse[pb.Instance](running+`spec{name:"a"}`)
	events := parse[pb.Event](`type:"instance.alarm_failed" instance_id:"1" details{key:"object" value:"Room 7"}`)
	alarm := OfAlarms(events, live, nil, now).After(nil, now)
	cases{
		"a failed run":         {failed, "warning The last run of a has failed .no.*trigger a`"},
		"a frequent one":       {runs(nil, failure+`next_at{seconds:2}`), "warning .* after 30s"},
		"during the next run":  {runs(failed, `last_result:RUN_RESULT_RUNNING`), "warning The last run.*"},
		"after the next run":   {runs(failed, `last_result:RUN_RESULT_SUCCEEDED`), ""},
		"a run that hangs":     {runs(nil, `last_result:RUN_RESULT_RUNNING skipped:1`), "warning A run of a has lasted[^%]*"},
		"a job without room":   {beside(`next_at{seconds:3599}`), "warning .* can't start beside web.*"},
		"a job that is due":    {beside(`next_at{seconds:3601}`), ""},
		"an interrupted run":   {runs(nil, "", old+`last_finished_at{seconds:6}}`), "warning The last run.*"},
		"a fix after a run":    {runs(nil, "", old+`last_finished_at{seconds:4}}`), ""},
		"an alarm":             {alarm, "warning An alarm of a [^%]*Room 7[^%]*"},
		"without its event":    {OfAlarms(nil, live, alarm, now), "warning An alarm.*"},
		"a day later":          {OfAlarms(events, live, alarm, now.Add(alarmCountsFor)), ""},
		"a fix after an alarm": {OfAlarms(events, parse[pb.Instance](`instance_id:"1" spec{name:"a"}`), alarm, now), ""},
	}.check(t)
}

func TestPlannedChangesAlertNobody(t *testing.T) {
	full := Data{Databases: parse[pb.Database](`name:"shop.a" size_bytes:9 quota_bytes:10`)}
	jobs := func(apps ...api.App) List {
		return OfData(Data{Queues: parse[pb.Queue](`name:"shop/mail" lag{seconds:99}`)}, nil, apps)
	}
	restore := func(text string, seconds int64) List {
		return OfRestores(parse[pb.Restore](text), time.Unix(seconds, 0))
	}
	host := func(text string) (all List) {
		all.Add(Warning, Copy, "n2 away", "", "away")
		all.AwaitRestarts(parse[pb.Member](`name:"n2" ` + text))
		return all
	}
	exec := func(text string, seconds int64, reported ...*pb.Problem) (all List) {
		all.Add(Critical, App, "shop.web", "", "down")
		all.MutePaused(parse[pb.Instance](text+`spec{exec:true volume:"/" acts_for:"shop.web"}`), reported, time.Unix(seconds, 0))
		return all
	}
	cases{
		"during exec":     {exec(running, 60), "note shop.web is paused.*"},
		"after exec":      {exec("", 60), "critical down"},
		"it was down":     {exec(running, 60, exec("", 60)...), "critical down"},
		"a long exec":     {exec(running, 3000), "warning .*15 minutes.*"},
		"it goes on":      {exec(running, 4000, exec(running, 3000)...), "warning .*15 minutes.*"},
		"a clone":         {OfData(full, nil, nil), "note .*"},
		"another uses it": {OfData(full, parse[pb.Instance](running+`grants{permissions:"sql:database:sh*"}`), nil), "warning .*"},
		"a removed app":   {jobs(), "note .*"},
		"no worker":       {jobs(api.App{Name: "shop"}), "warning .* after 30s"},
		"a count of 0":    {jobs(api.App{Name: "shop", Components: []api.Component{{Queue: "mail"}}}), "note .*"},
		"a pause":         {jobs(api.App{Name: "shop", Releases: []api.Release{{Cause: "pause"}}}), "note .*"},
		"a restore":       {restore(``, 300), "note .*"},
		"a long one":      {restore(``, 3000), "warning .*15 minutes.*"},
		"a stuck one":     {restore(`stuck:"no room"`, 300), "critical .*no room[^%]*app cancel[^%]*"},
		"an ended one":    {restore(`phase:PHASE_ENDED`, 3000), ""},
		"a host has left": {host(`state:"left" vitals{up_for{seconds:9999}}`), "warning away after 10m0s"},
		"it is back":      {host(`state:"alive" vitals{up_for{seconds:1}}`), "warning away after 10m0s"},
		"it is dead":      {host(`state:"dead"`), "warning away"},
	}.check(t)
}

func TestLackOfRoomIsAProblemUntilANodeReportsRoom(t *testing.T) {
	volume := func(earlier List, used uint64, known bool) List {
		return OfVolumes(parse[pb.Instance](running+`spec{name:"a" volume:"/" volume_bytes:100}`),
			func(*pb.Instance) (uint64, bool) { return used, known }, earlier)
	}
	history := func(earlier List, reach time.Duration) List {
		disk := &pb.DiskBudget{FullHistories: map[string]*durationpb.Duration{"keys": durationpb.New(reach)}}
		return OfHistories([]*pb.Member{{Name: "n1", Vitals: &pb.NodeVitals{UpFor: durationpb.New(time.Hour), Disk: disk}}}, earlier)
	}
	full, short := volume(nil, 85, true), history(nil, 3*time.Hour)
	cases{
		"a full volume":      {full, "warning The volume of a has used 85% of its 100 B.*"},
		"its process moves":  {volume(full, 0, false), "warning .*"},
		"files were deleted": {volume(full, 0, true), ""},
		"a short history":    {short, "warning The history of the keys reaches back only 3 hours instead.*"},
		"its voter restarts": {OfHistories([]*pb.Member{{}}, short), "warning .*"},
		"it has grown a bit": {history(short, 72*time.Hour), "warning .*3 days.*"},
		"it has grown":       {history(short, 100*time.Hour), ""},
		"it was never short": {history(nil, 72*time.Hour), ""},
	}.check(t)
}

func TestStuckProcessIsCritical(t *testing.T) {
	records := []*pb.Instance{{
		Spec: &pb.InstanceSpec{Name: "shop.web", App: "shop", Process: true}, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
	}}
	if all := OfProcesses(records, func(*pb.Instance) bool { return false }); len(all) > 0 {
		t.Errorf("a process that answers has the problems %v", all)
	}
	all := OfProcesses(records, func(*pb.Instance) bool { return true })
	if len(all) != 1 || all[0].GetLevel() != Critical || all[0].GetApp() != "shop" {
		t.Errorf("a stuck process has the problems %v", all)
	}
}

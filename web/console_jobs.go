package web

import (
	"bytes"
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/google/uuid"
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// showWork shows the queues and the schedules of an app.
func showWork(v *visit) (g.Node, error) {
	queues, err := ask(v, v.s.cfg.Data.ListQueues, &pb.ListQueuesRequest{})
	var all g.Group
	for _, q := range queues.GetQueues() {
		if strings.HasPrefix(q.GetName(), v.app.GetName()+"/") && err == nil {
			var jobs *pb.ListJobsResponse
			jobs, err = ask(v, v.s.cfg.Data.ListJobs, &pb.ListJobsRequest{Name: q.GetName(), Limit: shownJobs})
			all = append(all, queueCard(v, q, api.FromJobs(jobs.GetJobs())))
		}
	}
	scheduled := slices.DeleteFunc(api.FromApp(v.app).Components, func(c api.Component) bool { return c.Schedule == "" })
	if len(scheduled) > 0 {
		all = append(all, card("schedules", "Schedules", h.Table(rows(scheduled, func(c api.Component) g.Node {
			return h.Tr(cell("component", link(pathOfLogs(v.app.GetName())+"?name="+url.QueryEscape(c.InstanceName), foreign(c.Name))),
				cell("schedule", foreignCode(c.Schedule)),
				cell("action", form(v.at("trigger", "in", c.InstanceName), button("run", "Run now"))))
		}, "component", "schedule", "action"))))
	}
	return either(len(all) > 0 || err != nil, all, empty("The app has no queues and no schedules.")), err
}

func queueCard(v *visit, q *pb.Queue, jobs []api.Job) g.Node {
	row := func(j api.Job) g.Node {
		return h.Tr(cell("data", link(v.at("job", "in", q.GetName(), "id", j.ID), foreignCode(cmp.Or(shortened(j.Data, 80), j.ID)))),
			cell("state", state(j.State)), cell("attempts", count(j.Attempt)), cell("age", ago(j.SentAt)),
			cell("last error", orDash(j.LastError != "", link(pathOfRequest(v.app.GetName(), j.ID), foreign(j.LastError)))),
			cell("action", jobForm(v, q.GetName(), j.ID)))
	}
	return card("queue-"+q.GetName(), "Queue "+plain(q.GetName()),
		empty(count(q.GetWaiting()), " waiting, ", count(q.GetRunning()), " running, ",
			g.If(q.GetHeld() > 0, mix(count(q.GetHeld()), " held, ")), count(q.GetDead()), " dead.",
			g.If(len(jobs) >= shownJobs, mix(" The first ", shownJobs, " of each state:"))),
		g.If(len(jobs) > 0, h.Table(rows(jobs, row, "data", "state", "attempts", "age", "last error", "action"))),
		g.If(q.GetDead() > 1, form(v.at("jobs", "in", q.GetName()), button("retry", "Retry all dead jobs"),
			button("delete", "Delete them"))))
}

func jobForm(v *visit, queue, id string) g.Node {
	return form(v.at("jobs", "in", queue, "id", id), button("retry", "Retry"), button("delete", "Delete"))
}

func showJob(v *visit) (g.Node, error) {
	queue, id := v.query.Get("in"), v.query.Get("id")
	found, err := ask(v, v.s.cfg.Data.ListJobs, &pb.ListJobsRequest{Name: queue, Id: id})
	for _, j := range found.GetJobs() {
		if j.GetId() == id {
			return v.content("Job "+id, bytes.NewReader(j.GetData()), link(pathOfRequest(v.app.GetName(), id), "Logs"),
				jobForm(v, queue, id))
		}
	}
	return g.If(err == nil, empty("The job is finished, or was deleted.")), err
}

func changeJobs(v *visit) (g.Node, error) {
	req := &pb.ChangeJobsRequest{Name: v.query.Get("in"), Ids: v.query["id"], Action: pb.ChangeJobsRequest_ACTION_RETRY}
	what := "the job " + v.query.Get("id")
	if req.GetIds() == nil {
		req.State, what = pb.JobState_JOB_STATE_DEAD, "all dead jobs of "+req.GetName()
	}
	if v.field("do") == "delete" {
		if question := v.unconfirmed("Delete "+what+"?", "./jobs"); question != nil {
			return question, nil
		}
		req.Action = pb.ChangeJobsRequest_ACTION_PURGE
	}
	for {
		if resp, err := ask(v, v.s.cfg.Data.ChangeJobs, req); !resp.GetMore() {
			return v.done(err, v.at("jobs"))
		}
	}
}

func triggerRun(v *visit) (g.Node, error) {
	_, err := ask(v, pb.NewScheduleServiceClient(v.s.cfg.Console.Conn).TriggerRun,
		&pb.TriggerRunRequest{Ref: v.query.Get("in"), TriggerId: uuid.NewString()})
	return v.done(err, v.at("jobs"))
}

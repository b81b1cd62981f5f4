package web

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// shownJobs limits the jobs of each state on a page.
const shownJobs = 50

// queueList is one page of queues.
type queueList struct {
	pages

	Queues []api.Queue
}

// jobList holds the first jobs of the queue that a page is about. Name is "" if there is none.
type jobList struct {
	Name string
	Jobs []api.Job
}

func (s *Server) listQueues(ctx context.Context, timeout time.Duration) ([]api.Queue, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := s.cfg.Data.ListQueues(ctx, &pb.ListQueuesRequest{})
	return api.FromQueues(resp.GetQueues()), err
}

func (s *Server) queues(w http.ResponseWriter, r *http.Request) {
	all, err := s.listQueues(r.Context(), callTimeout)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	writeJSON(w, http.StatusOK, all)
}

// Queues returns all queues.
func (m *moment) Queues() ([]api.Queue, error) {
	return m.queues.get(func() ([]api.Queue, error) {
		all, err := m.s.listQueues(m.ctx, probeTimeout)
		return all, m.s.explain(err)
	})
}

func queuePath(name string) string { return "/queues?name=" + url.QueryEscape(name) }

func loadQueues(m *moment, q question) (queueList, error) {
	all, err := m.Queues()
	if name := chosenName(q); name != "" {
		all = slices.DeleteFunc(slices.Clone(all), func(one api.Queue) bool { return one.Name != name })
	}
	from := min((q.page()-1)*perPage, len(all))
	return queueList{pages: q.pages(len(all)), Queues: all[from:min(from+perPage, len(all))]}, err
}

func loadJobs(m *moment, q question) (jobList, error) {
	all, err := m.Queues()
	name := chosenName(q)
	if !slices.ContainsFunc(all, func(one api.Queue) bool { return one.Name == name }) {
		return jobList{}, err
	}
	return m.jobs.get(name, func() (jobList, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.Data.ListJobs(ctx, &pb.ListJobsRequest{Name: name, Limit: shownJobs})
		return jobList{name, api.FromJobs(resp.GetJobs())}, m.s.explain(err)
	})
}

package web

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	g "maragu.dev/gomponents"
)

// page renders a complete view, which works without JavaScript. Without a leader it shows the
// reason, and what this node knows.
func (s *Server) page(w http.ResponseWriter, r *http.Request) {
	q, err := s.see(r.URL)
	if err != nil {
		s.failPage(w, r, http.StatusNotFound, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*probeTimeout)
	defer cancel()
	m := s.hub.look(ctx)
	f := s.frame(q)
	var asking sync.WaitGroup
	if q.view.name == "instance" {
		asking.Go(func() { f.Log = s.recentLog(ctx, q.ref) })
	}
	asking.Go(func() { f.Nodes, _ = m.Members() }) // for the node filter; pieces that need the members show the error
	m.prepare(q)
	asking.Wait()
	f.Pieces = m.draw(q)
	if slices.Contains([]string{"app", "logs", "request"}, q.view.name) {
		f.Tabs = appTabs(q.ref, visitorOf(r).console(q.ref), q.view.name)
		one, _ := m.App(q.ref) // the pieces show the error
		f.Components = one.Components
	}
	f.Actions = actionsOf(f, visitorOf(r))
	code := http.StatusOK
	for _, p := range f.Pieces {
		if p.problem != nil {
			code = httpStatus(p.problem)
			break
		}
	}
	if code == http.StatusNotFound {
		f.Log = nil // the record piece already shows that the instance doesn't exist
	}
	if status, err := m.Status(); err != nil {
		code = httpStatus(err)
	} else {
		f.Cluster = plain(status.ClusterName)
	}
	s.writePage(w, r, code, f)
}

// prepare loads the data of all pieces concurrently. Rendering then finds it in the moment.
func (m *moment) prepare(q question) {
	var asking sync.WaitGroup
	for _, p := range q.view.pieces {
		asking.Go(func() { _, _ = p.load(m, q) }) // the moment keeps the result and the error
	}
	asking.Wait()
}

func (s *Server) frame(q question) *frame {
	f := &frame{question: q, Build: build, Node: s.cfg.NodeName, Version: s.cfg.Version, Now: time.Now().UTC()}
	if q.view != nil {
		f.Title = q.view.title
		if q.ref != "" {
			f.Title += " " + plain(q.ref)
		}
	}
	return f
}

// failPage renders an error page.
func (s *Server) failPage(w http.ResponseWriter, r *http.Request, code int, err error) {
	q := question{path: r.URL.Path, view: &view{name: "nothing", title: "Not found"}}
	f := s.frame(q)
	html, failure := render(func() g.Node { return showProblem(err) })
	if failure != nil {
		s.fail(w, r, failure)
		return
	}
	f.Pieces = []piece{{Name: "problem", HTML: string(html)}}
	s.writePage(w, r, code, f)
}

func (s *Server) writePage(w http.ResponseWriter, r *http.Request, code int, f *frame) {
	body, err := render(func() g.Node { return showFrame(f) }) // before anything is sent, so that an error can set the status
	if err != nil {
		s.fail(w, r, err)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	if code == http.StatusServiceUnavailable {
		h.Set("Retry-After", "1")
	}
	w.WriteHeader(code)
	_, _ = w.Write(body)
}

// asset serves an embedded file. Its URL contains the build, so browsers may cache it forever.
func asset(name, kind string) http.HandlerFunc {
	content, err := files.ReadFile("page/" + name)
	if err != nil {
		panic(err) // the files are embedded
	}
	return func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Type", kind)
		if r.URL.RawQuery == build {
			h.Set("Cache-Control", "public, max-age=31536000, immutable")
		}
		_, _ = w.Write(content)
	}
}

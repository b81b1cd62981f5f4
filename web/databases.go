package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// shownSlow limits the slow statements on a page.
const shownSlow = 50

// databaseList is one page of databases.
type databaseList struct {
	pages

	Databases []api.Database
}

// slowStatement is a slow statement with its database.
type slowStatement struct {
	Key, Database, Text string
	Time                *time.Time
	Seconds             *float64
}

func (s *Server) listDatabases(ctx context.Context, timeout time.Duration) ([]api.Database, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := s.cfg.Data.ListDatabases(ctx, &pb.ListDatabasesRequest{})
	if rpc.UnknownMethod(err) { // a cluster gets databases after all its nodes were upgraded
		err = nil
	}
	return api.FromDatabases(resp.GetDatabases()), err
}

func (s *Server) databases(w http.ResponseWriter, r *http.Request) {
	all, err := s.listDatabases(r.Context(), callTimeout)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	writeJSON(w, http.StatusOK, all)
}

// chosenDatabases returns the databases that a page is about.
func chosenDatabases(m *moment, q question) ([]api.Database, error) {
	all, err := m.databases.get(func() ([]api.Database, error) {
		all, err := m.s.listDatabases(m.ctx, probeTimeout)
		return all, m.s.explain(err)
	})
	if name := q.Value("name"); name != "" {
		all = slices.DeleteFunc(slices.Clone(all), func(d api.Database) bool { return d.Name != name })
	}
	return all, err
}

func loadDatabases(m *moment, q question) (databaseList, error) {
	all, err := chosenDatabases(m, q)
	list := databaseList{pages: q.pages(len(all))}
	from := min(list.First()-1, len(all))
	list.Databases = all[from:min(from+perPage, len(all))]
	return list, err
}

// loadSlow returns the latest slow statements, newest first.
func loadSlow(m *moment, q question) ([]slowStatement, error) {
	databases, err := chosenDatabases(m, q)
	var all []slowStatement
	for _, d := range databases {
		for _, s := range d.SlowStatements {
			key := fmt.Sprintf("%s/%s/%d", d.ProviderID, d.Name, s.Time.UnixNano())
			all = append(all, slowStatement{key, d.Name, s.Text, &s.Time, &s.DurationSeconds})
		}
	}
	slices.SortStableFunc(all, func(a, b slowStatement) int { return b.Time.Compare(*a.Time) })
	return all[:min(len(all), shownSlow)], err
}

package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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

// chosenDatabases holds the databases that a request has chosen, or a part of them.
type chosenDatabases struct {
	some  []api.Database
	total int
}

func (s *Server) listDatabases(
	ctx context.Context, timeout time.Duration, req *pb.ListDatabasesRequest,
) (chosenDatabases, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := s.cfg.Data.ListDatabases(ctx, req)
	return chosenDatabases{api.FromDatabases(resp.GetDatabases()), int(resp.GetTotal())}, err
}

func (s *Server) databases(w http.ResponseWriter, r *http.Request) {
	all, err := s.listDatabases(r.Context(), callTimeout, &pb.ListDatabasesRequest{})
	if err != nil {
		s.fail(w, r, err)
		return
	}
	writeJSON(w, http.StatusOK, all.some)
}

// Databases returns replicated databases. There may be too many to ask for all at each moment.
func (m *moment) Databases(req *pb.ListDatabasesRequest) (chosenDatabases, error) {
	return m.databases.get(req.String(), func() (chosenDatabases, error) {
		chosen, err := m.s.listDatabases(m.ctx, probeTimeout, req)
		return chosen, m.s.explain(err)
	})
}

// isNearlyFull reports whether a database has used so much of its quota that somebody should act.
func isNearlyFull(d api.Database) bool {
	return shareOf(d.SizeBytes, d.QuotaBytes).of >= problem.NearlyFull
}

// chosenName returns the name of the databases that a page is about, or "" for all.
func chosenName(q question) string { return strings.ToValidUTF8(q.Value("name"), "?") } // protobuf requires it

func loadDatabases(m *moment, q question) (databaseList, error) {
	page, err := m.Databases(&pb.ListDatabasesRequest{Name: chosenName(q), Skip: uint32((q.page() - 1) * perPage), Limit: perPage})
	return databaseList{pages: q.pages(page.total), Databases: page.some}, err
}

// loadSlow returns the latest slow statements, newest first.
func loadSlow(m *moment, q question) ([]slowStatement, error) {
	databases, err := m.Databases(&pb.ListDatabasesRequest{Name: chosenName(q), Slow: true})
	var all []slowStatement
	for _, d := range databases.some {
		for _, s := range d.SlowStatements {
			key := fmt.Sprintf("%s/%s/%d", d.ProviderID, d.Name, s.Time.UnixNano())
			all = append(all, slowStatement{key, d.Name, s.Text, &s.Time, &s.DurationSeconds})
		}
	}
	slices.SortStableFunc(all, func(a, b slowStatement) int { return b.Time.Compare(*a.Time) })
	return all[:min(len(all), shownSlow)], err
}

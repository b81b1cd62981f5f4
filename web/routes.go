package web

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
)

// shownFailures limits the failed requests on a page.
const shownFailures = 50

// routeList is one page of HTTP routes.
type routeList struct {
	pages

	Routes []api.Route
}

// failedRequest is a failed request with its route.
type failedRequest struct {
	api.FailedRequest

	Route string
}

// Key identifies the request on a page.
func (f failedRequest) Key() string { return f.Time.Format(time.RFC3339Nano) + f.NodeID }

// linkToRoute returns the URL of the page about a route.
func linkToRoute(text string) string { return "/routes?route=" + url.QueryEscape(text) }

// chosenRoutes returns the routes that a page is about.
func chosenRoutes(m *moment, q question) ([]api.Route, error) {
	all, err := m.Routes()
	if chosen := q.Value("route"); chosen != "" {
		all = slices.DeleteFunc(slices.Clone(all), func(r api.Route) bool { return r.Host+r.Path != chosen })
	}
	return all, err
}

func loadRoutes(m *moment, q question) (routeList, error) {
	all, err := chosenRoutes(m, q)
	if err != nil {
		return routeList{}, err
	}
	list := routeList{pages: q.pages(len(all))}
	from := min(list.First()-1, len(all))
	list.Routes = all[from:min(from+perPage, len(all))]
	return list, nil
}

// certificates are the first certificates of some routes, those with errors first.
type certificates struct {
	First []api.Certificate
	Total int
}

func loadCertificates(m *moment, q question) (certificates, error) {
	routes, err := chosenRoutes(m, q)
	all := api.CertificatesOf(routes)
	slices.SortStableFunc(all, func(a, b api.Certificate) int { return strings.Compare(b.Reason, a.Reason) })
	return certificates{all[:min(len(all), perPage)], len(all)}, err
}

// loadFailures returns the latest failed requests, newest first.
func loadFailures(m *moment, q question) ([]failedRequest, error) {
	routes, err := chosenRoutes(m, q)
	return failuresOf(routes, ""), err
}

// failuresOf returns the latest failed requests of some routes, or only those of one instance.
func failuresOf(routes []api.Route, instanceID string) (all []failedRequest) {
	for _, r := range routes {
		for _, f := range r.Failures {
			if f.Time != nil && (instanceID == "" || f.InstanceID == instanceID) {
				all = append(all, failedRequest{f, r.Host + r.Path})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b failedRequest) int { return b.Time.Compare(*a.Time) })
	return all[:min(len(all), shownFailures)]
}

// ownRoutes are the HTTP routes of an instance, and the requests that it failed to answer.
type ownRoutes struct {
	Routes   []api.Route
	Failures []failedRequest
}

func loadOwnRoutes(m *moment, q question) (ownRoutes, error) {
	one, err := m.Instance(q.ref)
	if err != nil || len(one.HTTP) == 0 {
		return ownRoutes{}, err
	}
	all, err := m.Routes()
	if err != nil {
		return ownRoutes{}, err
	}
	mine := routesOf(one.Name, one.HTTP, all)
	return ownRoutes{mine, failuresOf(mine, one.InstanceID)}, nil
}

// routesOf picks the routes of the instances with a name from all.
func routesOf(name string, wanted []api.HTTPRoute, all []api.Route) (mine []api.Route) {
	for _, r := range wanted {
		at := slices.IndexFunc(all, func(known api.Route) bool { return known.HTTPRoute == r && known.Name == name })
		if at < 0 { // no instance of this name is running
			mine = append(mine, api.Route{HTTPRoute: r, Name: name})
			continue
		}
		mine = append(mine, all[at])
	}
	return mine
}

package view

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// RouteTable prints routes with the rates of their requests, and with their WebSockets if there are
// any.
func RouteTable(w io.Writer, routes []api.Route) error {
	columns := []output.Column{
		{Heading: "ROUTE"}, {Heading: "NAME", Least: 12}, {Heading: "INSTANCES", Spare: 1}, {Heading: "REQUESTS/S"},
		{Heading: "ERRORS/S"}, {Heading: "P50", Spare: 3}, {Heading: "P99", Spare: 2},
	}
	for _, class := range api.StatusClasses {
		columns = append(columns, output.Column{Heading: strings.ToUpper(class) + "/S", Spare: 4})
	}
	webSockets := api.HaveWebSockets(routes)
	if webSockets {
		columns = append(columns, output.Column{Heading: "WEBSOCKETS"})
	}
	rows := make([][]string, 0, len(routes))
	for _, r := range routes {
		row := []string{
			r.Host + r.Path, r.Name, fmt.Sprint(r.Instances),
			output.Rate(r.Requests.CallsPerSecond), output.Rate(r.Requests.ErrorsPerSecond),
			output.Seconds(r.Requests.LatencyP50Seconds), output.Seconds(r.Requests.LatencyP99Seconds),
		}
		for _, class := range api.StatusClasses {
			if rate, known := r.ResponsesPerSecond[class]; known {
				row = append(row, output.Rate(rate))
			} else {
				row = append(row, "")
			}
		}
		if webSockets {
			row = append(row, fmt.Sprint(r.WebSockets))
		}
		rows = append(rows, row)
	}
	return output.Table(w, columns, rows)
}

// CertificateTable lists the certificates of some routes, followed by what has failed. The reasons
// are whole sentences, which a table would cut.
func CertificateTable(w io.Writer, routes []api.Route) error {
	all := api.CertificatesOf(routes)
	if len(all) == 0 {
		return nil
	}
	rows, problems := make([][]string, 0, len(all)), ""
	for _, c := range all {
		rows = append(rows, []string{c.Host, c.State, output.ToSecond(c.ExpiresAt), output.ToSecond(c.RenewAt), c.Reason})
		if c.Error != "" {
			problems += fmt.Sprintf("\n%s: %s\n", output.Clean(c.Host), output.Clean(c.Error))
		}
		if c.RetryAt != nil {
			problems += fmt.Sprintf("The next attempt is at %s. After a repair, run `wasmatrix routes --retry %s`.\n",
				output.ToSecond(c.RetryAt), output.Clean(c.Host))
		}
	}
	if _, err := io.WriteString(w, "\n"); err != nil {
		return err
	}
	if err := output.Table(w, []output.Column{
		{Heading: "HOST"}, {Heading: "CERTIFICATE"}, {Heading: "EXPIRES", Spare: 1}, {Heading: "RENEWAL", Spare: 2},
		{Heading: "PROBLEM"},
	}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, problems)
	return err
}

// FailureTable lists the latest failed requests of some routes, newest first.
func FailureTable(w io.Writer, routes []api.Route) error {
	var all []api.FailedRequest
	for _, r := range routes {
		all = append(all, r.Failures...)
	}
	if len(all) == 0 {
		_, err := fmt.Fprint(w, "\nNo failed requests.\n")
		return err
	}
	slices.SortStableFunc(all, func(a, b api.FailedRequest) int { return b.Time.Compare(*a.Time) })
	rows := make([][]string, 0, len(all))
	for _, f := range all {
		rows = append(rows, []string{
			output.Moment(f.Time), fmt.Sprint(f.Status), f.Method, f.Path, output.Seconds(&f.DurationSeconds), f.InstanceID, f.Reason,
		})
	}
	if _, err := io.WriteString(w, "\n"); err != nil {
		return err
	}
	return output.Table(w, []output.Column{
		{Heading: "FAILED AT", Spare: 1}, {Heading: "STATUS"}, {Heading: "METHOD", Least: 6, Spare: 2}, {Heading: "PATH", Least: 16},
		{Heading: "DURATION", Spare: 3}, {Heading: "INSTANCE", Spare: 4}, {Heading: "REASON", Least: 24},
	}, rows)
}

package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// certificateTable lists the certificates of some routes, followed by what has failed. The reasons
// are whole sentences, which a table would cut.
func certificateTable(w io.Writer, routes []api.Route) error {
	all := api.CertificatesOf(routes)
	if len(all) == 0 {
		return nil
	}
	rows, problems := make([][]string, 0, len(all)), ""
	for _, c := range all {
		rows = append(rows, []string{c.Host, c.State, toSecond(c.ExpiresAt), toSecond(c.RenewAt), c.Reason})
		if c.Error != "" {
			problems += fmt.Sprintf("\n%s: %s\n", clean(c.Host), clean(c.Error))
		}
		if c.RetryAt != nil {
			problems += fmt.Sprintf("The next attempt is at %s. After a repair, run `wasmatrix routes --retry %s`.\n",
				toSecond(c.RetryAt), clean(c.Host))
		}
	}
	if _, err := io.WriteString(w, "\n"); err != nil {
		return err
	}
	if err := table(w, []column{
		{heading: "HOST"}, {heading: "CERTIFICATE"}, {heading: "EXPIRES", spare: 1}, {heading: "RENEWAL", spare: 2},
		{heading: "PROBLEM"},
	}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, problems)
	return err
}

// toSecond formats a time in the local time zone.
func toSecond(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format("2006-01-02 15:04:05 -0700")
}

// retryCertificate ends the pause after a certificate could not be obtained.
func retryCertificate(ctx context.Context, c *client, host string) error {
	resp, err := ask(ctx, c, c.certificates.RetryCertificate, &pb.RetryCertificateRequest{Host: host})
	if err != nil {
		return err
	}
	var due *time.Time
	if resp.GetRetryAt() != nil {
		due = new(resp.GetRetryAt().AsTime())
	}
	switch {
	case c.IO.JSON:
		return printJSON(c.IO.Out, map[string]any{"host": host, "retry_at": due})
	case due != nil:
		_, err = fmt.Fprintf(c.IO.Out, "The limits of the authority allow the next attempt at %s.\n", toSecond(due))
	default:
		_, err = fmt.Fprintln(c.IO.Out, "The cluster is trying again. `wasmatrix routes` shows the result.")
	}
	return err
}

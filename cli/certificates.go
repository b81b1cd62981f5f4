package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// retryCertificate ends the pause after a certificate could not be obtained.
func retryCertificate(ctx context.Context, c *client.Client, host string) error {
	resp, err := client.Ask(ctx, c, c.Certificates.RetryCertificate, &pb.RetryCertificateRequest{Host: host})
	if err != nil {
		return err
	}
	var due *time.Time
	if resp.GetRetryAt() != nil {
		due = new(resp.GetRetryAt().AsTime())
	}
	switch {
	case c.IO.JSON:
		return output.JSON(c.IO.Out, map[string]any{"host": host, "retry_at": due})
	case due != nil:
		_, err = fmt.Fprintf(c.IO.Out, "The limits of the authority allow the next attempt at %s.\n", output.ToSecond(due))
	default:
		_, err = fmt.Fprintln(c.IO.Out, "The cluster is trying again. `wasmatrix routes` shows the result.")
	}
	return err
}

package backup

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Start starts a backup to the URL of the command line, or gives the running one new credentials.
func Start(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "URL")
	if err != nil {
		return err
	}
	req := &pb.StartBackupRequest{Id: uuid.NewString(), Storage: snapshot.SourceOf(c.Context, args[0]).Storage()}
	req.Recipient = strings.TrimSpace(c.String("recipient"))
	top, err := store.Open(req.GetStorage())
	if err == nil && req.GetRecipient() != "" {
		_, err = backup.ParseRecipient(req.GetRecipient()) // a secret key must not be sent
	}
	if err != nil {
		return usage.Errorf(c.Context, "%s", err)
	}
	now, err := client.Ask(ctx, c, c.Backups.GetBackupStatus, &pb.GetBackupStatusRequest{})
	if err != nil {
		return err
	}
	if at, running := req.GetStorage(), now.GetStatus(); running.GetUrl() == top.URL() { // only the credentials may be new
		at.Endpoint, at.Region = cmp.Or(at.GetEndpoint(), running.GetEndpoint()), cmp.Or(at.GetRegion(), running.GetRegion())
	}
	key := ""
	if req.GetRecipient() == "" && now.GetStatus().GetUrl() == "" {
		made, err := age.GenerateX25519Identity() //nolint:staticcheck // older versions of age can't read post-quantum keys
		if err != nil {
			return fmt.Errorf("make a key: %w", err)
		}
		key, req.Recipient = made.String(), made.Recipient().String()
	}
	resp, err := client.Ask(ctx, c, c.Backups.StartBackup, req)
	if err != nil {
		if key != "" && rpc.CodeOf(err) != rpc.InvalidRequest && rpc.CodeOf(err) != rpc.PermissionDenied {
			c.IO.Note("if `wasmatrix backup status` shows that the backup has started, its key is %s", key)
		}
		return err
	}
	for _, other := range resp.GetOthers() {
		c.IO.Note("%s is another backup, which this one neither continues nor deletes", other)
	}
	if key != "" {
		defer c.IO.Note("keep the key outside of the cluster: it is not shown again, and nobody can read the backup without it")
	}
	return show(c, resp.GetStatus(), key)
}

// Status shows the backup.
func Status(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Backups.GetBackupStatus, &pb.GetBackupStatusRequest{})
	if err != nil {
		return err
	}
	return show(c, resp.GetStatus(), "")
}

// Stop brings the backup up to date, and ends it. If the storage is broken, the user may end it
// anyway.
func Stop(ctx context.Context, c *client.Client) error {
	flushed, err := client.Ask(ctx, c, c.Backups.FlushBackup, &pb.FlushBackupRequest{})
	if err != nil && rpc.CodeOf(err) != rpc.Timeout && !c.Bool("yes") {
		return err
	}
	why := flushed.GetStatus().GetError()
	if err != nil {
		why = err.Error()
	}
	if why != "" {
		if err := c.Confirm(fmt.Sprintf("stop the backup, although it may lack the latest changes (%s)", why)); err != nil {
			return err
		}
	}
	resp, err := client.Ask(ctx, c, c.Backups.StopBackup, &pb.StopBackupRequest{})
	if err != nil {
		return err
	}
	if resp.GetStatus().GetUrl() != "" {
		if why != "" {
			defer c.IO.Note("it may lack the changes since it was last good")
		}
		defer c.IO.Note("the backup has stopped; its objects stay until you delete them")
	}
	return show(c, resp.GetStatus(), "")
}

func show(c *client.Client, status *pb.BackupStatus, key string) error {
	b := api.FromBackup(status)
	if c.IO.JSON {
		return output.JSON(c.IO.Out, struct {
			api.Backup

			Key string `json:"key,omitempty"`
		}{b, key})
	}
	if b.URL == "" {
		_, err := fmt.Fprintln(c.IO.Out, "no backup is running; start one with `wasmatrix backup start URL`")
		return err
	}
	good := "none yet"
	if b.GoodAt != nil {
		good = output.Lasted(time.Duration(b.AgeSeconds*float64(time.Second))) + " ago"
	}
	size := ""
	if b.SizeBytes > 0 {
		size = output.Size(b.SizeBytes)
	}
	var lost, gaps []string
	for _, l := range b.Losses {
		period := output.ToSecond(&l.From) + " to " + output.ToSecond(&l.To)
		if l.Unwritten {
			gaps = append(gaps, period)
		} else {
			lost = append(lost, period)
		}
	}
	return output.Fields(c.IO.Out, []output.Field{
		{Name: "url", Value: b.OwnURL}, {Name: "last good", Value: good},
		{Name: "complete up to", Value: output.ToSecond(b.GoodAt)},
		{Name: "reaches back to", Value: output.ToSecond(b.OldestAt)}, {Name: "has lost", Value: strings.Join(lost, ", ")},
		{Name: "no restore points", Value: strings.Join(gaps, ", ")},
		{Name: "size", Value: size}, {Name: "protected", Value: protectionOf(b)}, {Name: "deleted objects", Value: versionsOf(b)},
		{Name: "recipient", Value: b.Recipient}, {Name: "error", Value: b.Error}, {Name: "key", Value: key},
	})
}

// versionsOf returns advice for a bucket in which a deletion only hides an object.
func versionsOf(b api.Backup) string {
	if b.Protection == "" || b.Protection == store.Unversioned {
		return ""
	}
	return "stay in the bucket, also erased data, unless a lifecycle rule expires noncurrent versions; " +
		"see docs/reference/break-in.md"
}

func protectionOf(b api.Backup) string {
	text, known := map[string]string{
		store.Protected:   "yes, the cluster's credentials can't delete versions",
		store.Changeable:  "no, the cluster's credentials can change the bucket's policy; see docs/reference/break-in.md",
		store.Locked:      "only until the lock of each object expires, because the cluster's credentials can delete versions",
		store.Deletable:   "no, the cluster's credentials can delete versions",
		store.Unversioned: "no, the storage keeps no versions, so each voter could destroy the backup",
	}[b.Protection]
	if !known {
		return "unknown; `wasmatrix backup start` with the same URL tests that"
	}
	return text + " (tested " + output.ToSecond(b.ProtectionCheckedAt) + ")"
}

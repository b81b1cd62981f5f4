package cli

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/operator/blobstorage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// moveLineEvery is how often a move prints its progress if there is no terminal.
const moveLineEvery = 10 * time.Second

func blobMoveCommand() *cli.Command {
	return &cli.Command{
		Name: "move", Usage: "move the contents of blobs and volumes to S3, or back", ArgsUsage: "URL|disks",
		Description: "Apps keep running, and the disks become a cache. The cluster finishes the move even if the command ends.\n" +
			"The cluster saves the credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.\n" +
			"To change them, run the command again.\n\n" +
			"    wasmatrix blob move s3://my-bucket/contents --s3-endpoint fsn1.your-objectstorage.com\n" +
			"    wasmatrix blob move disks",
		Flags: client.Flags(snapshot.EndpointFlag(), snapshot.RegionFlag(),
			&cli.StringFlag{
				Name: "history-size", DefaultText: "unchanged; at first unlimited", EnvVars: flags.Env("history-size"),
				Usage: "keep at most this `SIZE` of deleted and replaced contents in S3, or the word unlimited",
			},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "accept temporary credentials, or the loss of deleted contents"},
			&cli.BoolFlag{Name: "detach", EnvVars: flags.Env("detach"), Usage: "don't wait for the end of the move"}),
		Action: client.Action(client.Interruptible(moveBlobs)),
	}
}

func moveBlobs(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "URL|disks")
	if err != nil {
		return err
	}
	req := &pb.MoveBlobsRequest{
		ToDisks: slices.Contains([]string{api.OnDisks, "disk", capability.BackendRaft}, strings.ToLower(args[0])),
	}
	if !req.GetToDisks() {
		at := snapshot.SourceOf(c.Context, "s3:").Storage()
		at.Url = args[0]
		if req.To, err = blobstorage.Normalize(at); err != nil {
			return usage.Errorf(c.Context, "%s; want s3://BUCKET/PREFIX with the server in --s3-endpoint, or the word disks", err)
		}
	}
	if err := readHistorySize(c, req); err != nil {
		return err
	}
	if req.GetToDisks() {
		err = confirmShorterHistory(ctx, c)
	} else if req.GetTo().GetSessionToken() != "" {
		err = c.Confirm("store the temporary credentials of AWS_SESSION_TOKEN, although most blobs are unreadable once they expire")
	}
	if err != nil {
		return err
	}
	if _, err := client.Ask(ctx, c, c.BlobStorage.MoveBlobs, req); err != nil {
		return err
	}
	if !req.GetToDisks() {
		noteBackup(ctx, c, req.GetTo())
	}
	if !c.IsSet("timeout") { // the cluster counts all blobs before it answers
		c.Timeout = 2 * time.Minute
	}
	if c.Bool("detach") {
		return blobStatus(ctx, c)
	}
	err = c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error { return followMove(ctx, c, req) })
	if err != nil {
		c.IO.Remark("the cluster goes on without this command; see `wasmatrix blob status`")
	}
	return err
}

// confirmShorterHistory asks if the disks can't keep the deleted contents that S3 has for undo.
func confirmShorterHistory(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.BlobStorage.GetBlobStorage, &pb.GetBlobStorageRequest{})
	if err != nil {
		return err
	}
	members, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	deleted := resp.GetStorage().GetS3Bytes() - resp.GetStorage().GetSizeBytes()
	if lost := beyondDisks(deleted, api.FromMembers(members.GetMembers())); lost > 0 {
		return c.Confirm(fmt.Sprintf("lose at least %s of the deleted contents that S3 keeps for undo, because they get only a "+
			"tenth of each disk", output.Size(uint64(lost))))
	}
	return nil
}

// beyondDisks returns how many bytes of deleted contents don't fit into the history of some voter.
func beyondDisks(deleted int64, members []api.Member) (lost int64) {
	for _, m := range members {
		if m.Disk != nil && m.Role != "agent" {
			lost = max(lost, deleted-m.Disk.SizeBytes/10)
		}
	}
	return lost
}

func readHistorySize(c *client.Client, req *pb.MoveBlobsRequest) error {
	switch given := strings.TrimSpace(c.String("history-size")); {
	case given == "":
		return nil
	case req.GetToDisks():
		return usage.Errorf(c.Context, "--history-size is for S3; on the disks, the history takes at most a tenth of each")
	case strings.EqualFold(given, "unlimited"):
		req.HistoryLimitBytes = new(int64)
	default:
		size, err := flags.ParseSize(given)
		if err != nil || size == 0 {
			return usage.Errorf(c.Context, "--history-size %q: want a size such as 50GiB, or the word unlimited", given)
		}
		req.HistoryLimitBytes = new(int64(min(size, math.MaxInt64)))
	}
	return nil
}

// noteBackup says so if losing a bucket would lose its contents for good.
func noteBackup(ctx context.Context, c *client.Client, to *pb.BackupStorage) {
	bucketOf := func(url string) string {
		name, _, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
		return name
	}
	switch resp, err := client.Ask(ctx, c, c.Backups.GetBackupStatus, &pb.GetBackupStatusRequest{}); {
	case err != nil:
		c.IO.Remark("can't tell whether the contents have a backup: %s", err)
	case resp.GetStatus().GetUrl() == "":
		c.IO.Remark("the cluster has no backup, so the bucket will have the only copy of most contents; " +
			"run `wasmatrix backup start` with another bucket")
	case bucketOf(resp.GetStatus().GetUrl()) == bucketOf(to.GetUrl()):
		c.IO.Remark("the backup's bucket has the same name; if it is the same bucket, one mistake can lose both copies of the " +
			"contents, so keep the backup in another one")
	}
}

// followMove shows the progress of a move, and then its result.
func followMove(ctx context.Context, c *client.Client, req *pb.MoveBlobsRequest) error {
	progress := c.IO.Progress()
	defer progress.End()
	for printed := time.Now(); retry.Pause(ctx, client.FollowWaitMost); {
		resp, err := client.Ask(ctx, c, c.BlobStorage.GetBlobStorage, &pb.GetBlobStorageRequest{})
		if err != nil {
			return err
		}
		s := api.FromBlobStorage(resp.GetStorage())
		line := s.Text()
		switch toS3 := s.State == api.Moving || s.State == api.InS3; {
		case toS3 == req.GetToDisks(), toS3 && s.URL != req.GetTo().GetUrl():
			return rpc.Errorf(rpc.InvalidRequest, "another command has begun a different move (%s)", line)
		case s.State == api.InS3, s.State == api.OnDisks:
			if progress.End(); len(s.FormerDirectories) > 0 {
				c.IO.Remark("the cluster has copied its former directories; delete them when `wasmatrix operator verify` succeeds")
			}
			return printBlobStorage(c, s)
		case s.Error != "":
			line = "retrying: " + s.Error
		}
		if progress.Show("%s", line); progress.Hidden() && time.Since(printed) > moveLineEvery {
			c.IO.Remark("%s", line)
			printed = time.Now()
		}
	}
	return ctx.Err()
}

func blobStatus(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.BlobStorage.GetBlobStorage, &pb.GetBlobStorageRequest{})
	if err != nil {
		return err
	}
	return printBlobStorage(c, api.FromBlobStorage(resp.GetStorage()))
}

func printBlobStorage(c *client.Client, s *api.BlobStorage) error {
	if c.IO.JSON {
		return output.JSON(c.IO.Out, s)
	}
	var stored, cached, missing string
	if s.URL != "" {
		stored, cached = output.Size(s.S3Bytes), output.Size(s.CachedBytes)
	}
	if s.MissingContents > 0 {
		missing = fmt.Sprintf("%s; run `wasmatrix operator verify`", output.Count(int(s.MissingContents), "content"))
	}
	return output.Fields(c.IO.Out, append([]output.Field{
		{Name: "contents", Value: s.Text()}, {Name: "directory", Value: s.OwnURL}, {Name: "endpoint", Value: s.Endpoint},
		{Name: "with history", Value: stored}, {Name: "cached", Value: cached}, {Name: "missing", Value: missing},
		{Name: "former directories", Value: strings.Join(s.FormerDirectories, ", ")}, {Name: "error", Value: s.Error},
	}, describeBucketUse(s.Use)...))
}

func describeBucketUse(u *api.BlobBucketUse) []output.Field {
	if u == nil {
		return nil
	}
	limit, growth, versions := "none; set one with --history-size of `wasmatrix blob move`", "", ""
	if u.HistoryLimitBytes > 0 {
		limit = output.Size(u.HistoryLimitBytes)
	}
	if u.WeeklyBytes > 0 {
		growth = output.Size(u.WeeklyBytes) + " a week, at the pace of the last ten minutes"
	}
	if u.KeepsVersions {
		versions = "the bucket keeps deleted and erased contents; give it a lifecycle rule that expires noncurrent versions"
	}
	return []output.Field{
		{Name: "history", Value: output.Size(u.HistoryBytes)}, {Name: "history limit", Value: limit},
		{Name: "complete since", Value: output.ToSecond(u.CompleteSince)}, {Name: "growth", Value: growth},
		{Name: "most history", Value: u.LargestApp}, {Name: "versions", Value: versions},
		{Name: "requests", Value: fmt.Sprintf("%d by the leader since %s", u.Requests, output.ToSecond(&u.RequestsSince))},
	}
}

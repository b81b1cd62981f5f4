package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const startAnew = "if the cluster itself is sound, write a new base with `wasmatrix backup stop` and `wasmatrix backup start`"

// verified is the JSON output of backup verify.
type verified struct {
	URL       string           `json:"url"`
	TakenAt   time.Time        `json:"taken_at"`
	Apps      []restore.App    `json:"apps"`
	Buckets   []restore.Bucket `json:"buckets"`
	Databases []restore.Info   `json:"databases"`
	Blobs     []restore.Blobs  `json:"blobs"`
	// How many databases were also compared with the cluster's, because they have not changed
	// since.
	Compared int               `json:"compared"`
	Problems []restore.Problem `json:"problems"`
}

// verification is a run of backup verify.
type verification struct {
	client *client.Client
	verified

	written time.Time                        // when the newest entry began; zero if the cluster isn't asked
	before  map[restore.Dataset]*pb.Database // the cluster's databases, which the backup must have
}

// Verify restores a backup into a temporary file, and checks it. Without a URL on the command line,
// it takes the cluster's, and also compares it with the cluster.
func Verify(ctx context.Context, c *client.Client) error {
	s, v := SourceOf(c.Context, c.Args().First()), &verification{client: c}
	switch {
	case c.NArg() > 1 || c.NArg() == 1 && !s.isBackup():
		return usage.Errorf(c.Context, "want the URL of a backup, or nothing; `wasmatrix operator snapshot inspect` checks files")
	case c.NArg() == 0:
		if err := v.prepare(ctx, &s); err != nil {
			return err
		}
	}
	s.Incomplete = func(advice string) error {
		v.Problems = append(v.Problems, restore.Problem{What: "this moment", Why: advice})
		return nil
	}
	s.noContents = true
	content, result, err := storeBackup(ctx, s)
	if backup.IsBroken(err) {
		return rpc.Errorf(rpc.InvalidRequest, "%w; %s", err, startAnew)
	} else if err != nil {
		return err
	}
	defer content.Close()
	f, err := snapshotfile.Open(content, content.Size())
	if err != nil {
		return invalid(s, err)
	}
	v.URL, v.TakenAt, v.Problems = result.URL, result.At.UTC(), append(restore.Omissions(f), v.Problems...)
	for _, damage := range result.Damage {
		v.Problems = append(v.Problems, restore.Problem{What: "an object", Why: damage.Error()})
	}
	if result.Written.Before(v.written) {
		v.Problems = append(v.Problems, restore.Problem{What: "the newest entries", Why: "the storage has lost them"})
	}
	if err := v.check(ctx, f); err != nil {
		return err
	}
	return cmp.Or(v.report(), failure("the backup has problems with", v.Problems, startAnew))
}

// prepare makes the running backup the source, and brings it up to date.
func (v *verification) prepare(ctx context.Context, s *Source) error {
	c := v.client
	resp, err := client.Ask(ctx, c, c.Backups.GetBackupStatus, &pb.GetBackupStatusRequest{})
	running := resp.GetStatus()
	switch {
	case err != nil:
		return err
	case running.GetUrl() == "":
		return rpc.Errorf(rpc.InvalidRequest, "no backup is running; give the URL of one, or run `wasmatrix backup start URL`")
	}
	s.Name = running.GetOwnUrl()
	s.Endpoint, s.Region = cmp.Or(s.Endpoint, running.GetEndpoint()), cmp.Or(s.Region, running.GetRegion())
	if _, err := s.query(); err != nil || !s.At.IsZero() || s.BucketAt != "" {
		return err
	}
	before, err := v.databases(ctx)
	if err != nil {
		return err
	}
	c.AllowForData()
	asked := time.Now()
	flushed, err := client.Ask(ctx, c, c.Backups.FlushBackup, &pb.FlushBackupRequest{})
	if err != nil {
		return err
	}
	running = flushed.GetStatus()
	s.Name = cmp.Or(running.GetOwnUrl(), s.Name) // it may have moved
	if running.GetGoodAt() == nil || running.GetAgeSeconds() > time.Since(asked).Seconds() {
		v.Problems = append(v.Problems, restore.Problem{
			What: "the latest changes", Why: cmp.Or(running.GetError(), "the backup has stopped"),
		})
		return nil
	}
	v.written, v.before = running.GetWrittenAt().AsTime(), before
	return nil
}

// databases returns those that the cluster has.
func (v *verification) databases(ctx context.Context) (map[restore.Dataset]*pb.Database, error) {
	list, err := database.List(ctx, v.client)
	all := map[restore.Dataset]*pb.Database{}
	for _, d := range list {
		all[restore.DatasetOfDatabase(d)] = d
	}
	return all, err
}

// settled returns the databases that have not changed since the backup was brought up to date.
func (v *verification) settled(ctx context.Context) (map[restore.Dataset]bool, error) {
	same := map[restore.Dataset]bool{}
	if len(v.before) == 0 {
		return same, nil
	}
	now, err := v.databases(ctx)
	for at, d := range v.before {
		if now[at] != nil && now[at].GetTransactions() == d.GetTransactions() {
			same[at] = true
		}
	}
	return same, err
}

// check checks each database by itself, and compares those that have not changed with the
// cluster's.
func (v *verification) check(ctx context.Context, f *snapshotfile.File) error {
	v.Apps, v.Buckets, v.Databases = describeApps(f.Snapshot.GetApps()), []restore.Bucket{}, []restore.Info{}
	v.Blobs = describeAllBlobs(f)
	for _, b := range f.Buckets {
		v.Buckets = append(v.Buckets, restore.DescribeBucket(b))
	}
	settled, err := v.settled(ctx)
	if err != nil {
		return err
	}
	suspect, known := map[restore.Dataset]string{}, map[string]bool{}
	for _, p := range v.Problems {
		known[p.What] = true
	}
	for at := range settled {
		if !known[at.String()] {
			suspect[at] = "the backup lacks it"
		}
	}
	progress := v.client.IO.Progress()
	defer progress.End()
	for n, d := range f.Databases {
		progress.Show("checking database %d of %d", n+1, len(f.Databases))
		found, err := restore.CheckDatabase(ctx, d)
		if err != nil {
			return err
		}
		v.Databases, v.Problems = append(v.Databases, restore.DescribeDatabase(d)), append(v.Problems, found...)
		at := restore.DatasetOfDatabase(d.Database)
		if delete(suspect, at); settled[at] {
			if why := v.difference(ctx, d); why != "" {
				suspect[at] = why
			} else {
				v.Compared++
			}
		}
	}
	if len(suspect) == 0 {
		return nil
	}
	settled, err = v.settled(ctx) // a difference counts only if the database has still not changed
	for at, why := range suspect {
		if settled[at] {
			v.Problems = append(v.Problems, restore.Problem{What: at.String(), Why: why})
		}
	}
	return err
}

// difference returns why a database is not known to equal the cluster's, or "" if it does.
func (v *verification) difference(ctx context.Context, d snapshotfile.Database) string {
	ours, theirs := sha256.New(), sha256.New()
	for content, err := range d.Content() {
		if err != nil {
			return "the temporary file is unreadable: " + err.Error()
		}
		ours.Write(content)
	}
	err := database.Download(ctx, v.client, &pb.DumpDatabaseRequest{ProviderId: d.GetProviderId(), Database: d.GetName()},
		func(uint64) (io.Writer, error) { return theirs, nil })
	switch {
	case err != nil:
		return "the cluster's is unreadable: " + err.Error()
	case !bytes.Equal(ours.Sum(nil), theirs.Sum(nil)):
		return "it differs from the cluster's"
	}
	return ""
}

func (v *verification) report() error {
	if v.client.IO.JSON {
		return output.JSON(v.client.IO.Out, v.verified)
	}
	compared, state := "", "undamaged"
	if len(v.before) > 0 {
		compared = fmt.Sprintf("%d of %s with the cluster's", v.Compared, output.Count(len(v.before), "database"))
	}
	if len(v.Problems) > 0 {
		state = output.Count(len(v.Problems), "problem")
	}
	return output.Fields(v.client.IO.Out, []output.Field{
		{Name: "url", Value: v.URL}, {Name: "as of", Value: output.ToSecond(&v.TakenAt)},
		{Name: "data", Value: dataWords(len(v.Apps), v.Buckets, v.Databases, v.Blobs)},
		{Name: "compared", Value: compared}, {Name: "result", Value: state},
	})
}

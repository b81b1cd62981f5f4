package snapshot

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Restore restores the FILE of the command line in the cluster.
func Restore(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "FILE")
	if err != nil {
		return err
	}
	if c.Bool("overwrite") && c.Bool("metadata-only") {
		return usage.Errorf(c.Context, "--overwrite replaces keys and databases, so it can't be combined with --metadata-only")
	}
	source := SourceOf(c.Context, args[0])
	if !c.Bool("metadata-only") {
		source.Incomplete = func(advice string) error { return Accept(c.Context, advice+", or add --complete") }
	}
	f, content, err := OpenFile(ctx, source)
	if err != nil {
		return err
	}
	defer content.Close()
	if c.Bool("metadata-only") {
		f = &snapshotfile.File{Snapshot: snapshotfile.WithoutApps(f.Snapshot), MetadataOnly: true}
	} else if f.MetadataOnly && c.Bool("overwrite") {
		return rpc.Errorf(rpc.InvalidRequest, "%s has only metadata, so it has no data for --overwrite", args[0])
	}
	if n := slices.IndexFunc(f.Omissions, func(o *pb.Omission) bool { return o.GetWhat() == restore.OneMoment }); n >= 0 {
		if err := Accept(c.Context, args[0]+" isn't from one moment: "+f.Omissions[n].GetWhy()); err != nil {
			return err
		}
		f.Omissions = slices.Delete(f.Omissions, n, n+1)
	}
	conn, err := c.Conn()
	if err != nil {
		return err
	}
	cfg := restore.Config{
		Conn: conn, Overwrite: c.Bool("overwrite"), Force: c.Bool("force"),
		Progress: func() restore.Progress { return c.IO.Progress() },
	}
	if c.IsSet("timeout") {
		cfg.Timeout = c.Timeout
	}
	chosen := c.IsSet("overwrite") // whether the cluster's own data stays
	if c.IO.Interactive() && !chosen {
		cfg.MayReplace = func(inUse string, takenAt time.Time) bool {
			chosen = true
			c.IO.Note("the cluster has data in %s", inUse)
			return c.IO.Agrees(fmt.Sprintf("Replace it by that of %s, and lose all later changes?", takenAt.Format(time.RFC3339)))
		}
	}
	r, err := restore.Run(ctx, cfg, f)
	if err != nil {
		return err
	}
	if err := reportRestore(c, f, r); err != nil {
		return err
	}
	if len(r.Problems) == 0 && r.KeptData() != "" && !chosen {
		return rpc.Errorf(rpc.InvalidRequest, "everything else was restored, but the cluster has kept its own data; "+
			"add --overwrite=false to keep that, as after an interrupted restore, or --overwrite to replace it")
	}
	return failure("everything else was restored, but not", r.Problems, "take that from an earlier snapshot")
}

func reportRestore(c *client.Client, f *snapshotfile.File, r *restore.Result) error {
	for _, note := range r.Notes {
		c.IO.Note("%s", note)
	}
	if kept := r.KeptData(); kept != "" {
		c.IO.Note("not restored, because the cluster has data there: %s; --overwrite replaces it", kept)
	}
	if len(r.KeptApps) > 0 {
		c.IO.Note("not restored, because the cluster has an app with that name: %s", listApps(r.KeptApps))
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, r)
	}
	data := ""
	if !f.MetadataOnly {
		data = ", " + dataWords(len(r.Apps), r.Buckets, r.Databases, r.Blobs)
	}
	_, err := fmt.Fprintf(c.IO.Out,
		"restored the snapshot of node %s from %s: %d nodes added, %d epochs raised, %d providers, %d settings%s\n",
		output.Clean(f.Snapshot.GetTakenBy()), r.TakenAt.Format(time.RFC3339), len(r.Added), len(r.Raised), r.Providers,
		r.Settings, data)
	if err == nil && len(r.Apps) > 0 {
		_, err = fmt.Fprintf(c.IO.Out, "starting %s; see `wasmatrix app ls`\n", listApps(r.Apps))
	}
	return err
}

func listApps(all []restore.App) string {
	var names []string
	for _, app := range all {
		names = append(names, output.Clean(app.Name))
	}
	return restore.List(names)
}

// failure returns an error that names the first problems between two texts, or nil without any.
func failure(before string, all []restore.Problem, after string) error {
	if len(all) == 0 {
		return nil
	}
	var texts []string
	for _, p := range all[:min(len(all), restore.MostNamed)] {
		texts = append(texts, fmt.Sprintf("%s (%s)", p.What, p.Why))
	}
	if more := len(all) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more, which -o json lists", more))
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s %s; %s", before, strings.Join(texts, ", "), after)
}

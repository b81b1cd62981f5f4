package cli

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// restoration is one run of `sql --restore`.
type restoration struct {
	provider, name, target string
	at                     time.Time    // zero for the newest state in a snapshot or backup
	old                    *pb.Database // the target; nil if it doesn't exist
}

// restored is the result of `sql --restore`.
type restored struct {
	restore.Info

	// The time of the content.
	At time.Time `json:"at"`
	// Restoring to this time undoes the command; null if there is nothing to undo, or no way to.
	UndoAt *time.Time `json:"undo_at"`
}

func restoreDatabase(ctx context.Context, c *client.Client) error {
	r, err := restorationOf(ctx, c)
	if err != nil {
		return err
	}
	carryOut := r.fromHistory
	if c.IsSet("from") {
		carryOut = r.fromSnapshot
	}
	resp, err := carryOut(ctx, c)
	switch {
	case err != nil:
		return err
	case resp.GetKept():
		return createdMeanwhile(r.target)
	case r.old != nil && resp.GetUndoAt() == nil:
		defer c.IO.Note("this can't be undone: the history could not keep what database %s had before", r.target)
	}
	defer noteUndo(c, r.target, resp.GetUndoAt())
	if err := keepData(ctx, c, r.target); err != nil {
		return err
	}
	if c.IO.JSON {
		result := restored{Info: restore.Info{ProviderID: r.provider, Name: r.target, SizeBytes: resp.GetSizeBytes()}, At: r.at.UTC()}
		if resp.GetUndoAt() != nil {
			result.UndoAt = new(resp.GetUndoAt().AsTime())
		}
		return output.JSON(c.IO.Out, result)
	}
	if r.target != r.name {
		return reportDatabase(c, c.IO.Out, resp.GetSizeBytes(), "database %s is what %s was at %s",
			r.target, r.name, output.Moment(&r.at))
	}
	return reportDatabase(c, c.IO.Out, resp.GetSizeBytes(), "restored database %s to %s", r.name, output.Moment(&r.at))
}

func restorationOf(ctx context.Context, c *client.Client) (*restoration, error) {
	if c.NArg() > 1 {
		return nil, usage.Errorf(c.Context, "unexpected argument %q; a time needs --to, and quotes if it has spaces", c.Args().Get(1))
	}
	args, err := usage.Exactly(c.Context, "DATABASE")
	if err != nil {
		return nil, err
	}
	r := &restoration{provider: c.String("provider"), name: args[0], target: args[0]}
	if c.IsSet("as") { // an empty one must not mean the original
		r.target = c.String("as")
	}
	if err := capability.ValidateDatabase(r.target); err != nil {
		return nil, usage.Errorf(c.Context, "--as: %s", err)
	}
	var to moment.Past
	switch {
	case c.IsSet("from") && c.String("from") == "":
		return nil, usage.Errorf(c.Context, "--from is empty")
	case c.IsSet("to"):
		if to, err = moment.ParsePast(c.String("to")); err != nil {
			return nil, usage.Errorf(c.Context, "--to %q: %s", c.String("to"), err)
		}
	case !c.IsSet("from"):
		return nil, usage.Errorf(c.Context, "--restore needs a time, such as --to 5m, or --from with a snapshot or a backup")
	}
	list, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Name: r.target})
	if err != nil {
		return nil, err
	}
	if r.old = database.Find(list.GetDatabases(), r.provider, r.target); c.IsSet("to") {
		r.at, err = database.Resolve(ctx, c, to, r.provider, r.name, cmp.Or(list.GetNow(), timestamppb.Now()).AsTime())
	}
	return r, err
}

// confirm asks before the target is replaced by the content of the time. then is nil unless that
// is from a file.
func (r *restoration) confirm(ctx context.Context, c *client.Client, then *pb.DatabaseSummary) error {
	if r.target != r.name && hasQueues(ctx, c, r.name) {
		c.IO.Remark("the jobs that %s had then are held in %s until `wasmatrix queue release %[2]s`", r.name, r.target)
	}
	if r.old == nil {
		if r.target == r.name {
			r.noteBuckets(ctx, c)
		}
		return nil
	}
	if c.IO.Interactive() && !c.Bool("yes") {
		c.IO.Remark("%s would become what %s was at %s; --as NAME makes a copy instead", r.target, r.name, output.Moment(&r.at))
	}
	if r.target == r.name {
		r.noteEffects(ctx, c, then)
		r.noteBuckets(ctx, c)
	}
	return mayDestroy(c, "replace", r.old, then.GetSizeBytes())
}

func (r *restoration) noteEffects(ctx context.Context, c *client.Client, then *pb.DatabaseSummary) {
	req := &pb.CompareDatabasesRequest{ProviderId: r.provider, Database: r.name}
	if then == nil {
		req.At = timestamppb.New(r.at)
	}
	resp, _ := database.Compare(ctx, c, req) // the restore reports the errors
	for _, d := range resp.GetDatabases() {
		if then == nil && (!d.GetChanged() || d.GetThen().GetSizeBytes() == 0) {
			continue
		}
		for _, effect := range database.Effects(d.GetNow(), cmp.Or(then, d.GetThen()), false) {
			c.IO.Remark("%s", effect)
		}
	}
}

// noteBuckets says that the keys and blobs of the database's app stay, if they may have changed.
func (r *restoration) noteBuckets(ctx context.Context, c *client.Client) {
	if c.IO.JSON {
		return
	}
	prefix, _, _ := strings.Cut(r.name, ".")
	app := cmp.Or(r.old.GetOwner(), prefix)
	req := &pb.RestoreBucketsRequest{App: app, Target: app, At: timestamppb.New(r.at), DryRun: true}
	resp, err := client.Ask(ctx, c, c.Data.RestoreBuckets, req)
	if err != nil || c.IsSet("from") { // the history can't tell, so the present buckets count
		req.At, req.Clear = nil, true
		resp, _ = client.Ask(ctx, c, c.Data.RestoreBuckets, req) // it serves only for the remark
	}
	if slices.ContainsFunc(resp.GetBuckets(), func(b *pb.BucketChange) bool { return b.GetWritten()+b.GetDeleted() > 0 }) {
		c.IO.Remark("the blobs and keys of %s stay as they are, and may not match the restored rows; "+
			"`wasmatrix app restore %s` restores all of them together", app, app)
	}
}

// hasQueues reports whether a database has had jobs, or may have.
func hasQueues(ctx context.Context, c *client.Client, name string) bool {
	resp, err := client.Ask(ctx, c, c.Data.ListQueues, &pb.ListQueuesRequest{})
	return err != nil || slices.ContainsFunc(resp.GetQueues(), func(q *pb.Queue) bool {
		return strings.HasPrefix(q.GetName()+"/", name+"/")
	})
}

func (r *restoration) fromHistory(ctx context.Context, c *client.Client) (resp *pb.RestoreDatabaseResponse, _ error) {
	if err := r.confirm(ctx, c, nil); err != nil {
		return nil, err
	}
	progress := c.IO.Progress()
	defer progress.End()
	progress.Show("restoring database %s", r.name)
	req := &pb.RestoreDatabaseRequest{
		ProviderId: r.provider, Database: r.name, At: timestamppb.New(r.at), Target: r.target, Replace: r.old != nil || c.Bool("yes"),
		CallId: database.NewCallID(),
	}
	err := c.Persist(ctx, func(ctx context.Context) (err error) {
		resp, err = c.Data.RestoreDatabase(ctx, req)
		return database.Awaited(r.provider, err)
	})
	return resp, err
}

func (r *restoration) fromSnapshot(ctx context.Context, c *client.Client) (*pb.RestoreDatabaseResponse, error) {
	source := snapshot.SourceOf(c.Context, c.String("from"))
	source.At = r.at
	var saved *snapshot.SavedDatabase
	err := client.Interruptible(func(ctx context.Context, _ *client.Client) (err error) { // so that no temporary copy stays
		saved, err = snapshot.OpenDatabase(ctx, source, r.provider, r.name)
		return err
	})(ctx, c)
	if err != nil {
		return nil, err
	}
	defer saved.Close()
	size := uint64(saved.Size())
	r.at = saved.TakenAt
	then, _ := restore.Summarize(ctx, saved.SectionReader) // the cluster checks the file, and says what is wrong
	if err := r.confirm(ctx, c, then); err != nil {
		return nil, err
	}
	resp, err := database.Upload(ctx, c, &pb.LoadDatabaseRequest{
		ProviderId: r.provider, Database: r.target, SizeBytes: size, Replace: r.old != nil || c.Bool("yes"),
	}, func() iter.Seq2[[]byte, error] { return restore.Pieces(saved, saved.Size()) })
	if err != nil {
		return nil, fmt.Errorf("restore database %s from %s: %w", r.name, source.Name, err)
	}
	return &pb.RestoreDatabaseResponse{Kept: resp.GetKept(), SizeBytes: size, UndoAt: resp.GetUndoAt()}, nil
}

// noteUndo prints the command that brings back what a database had, if there is one.
func noteUndo(c *client.Client, name string, at *timestamppb.Timestamp) {
	if at != nil {
		c.IO.Remark("to undo this: %s", database.RestoreCommand(c.String("provider"), name, at.AsTime()))
	}
}

package appdata

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// describe says what the plan does, and keeps that for the JSON output.
func (p *plan) describe() {
	p.changes = changesOf(p.Databases, p.Buckets.GetBuckets())
	var effects []string
	for _, d := range p.Databases {
		if d.GetChanged() && !p.At.IsZero() {
			for _, effect := range database.Effects(d.GetNow(), d.GetThen(), p.c.Bool("with-release")) {
				if d.GetName() != p.App {
					effect = "in database " + d.GetName() + ", " + effect
				}
				effects = append(effects, effect)
			}
		}
	}
	var dropped uint64
	for _, b := range p.Buckets.GetBuckets() {
		dropped += b.GetDroppedBytes()
	}
	if most := p.Buckets.GetUndoableBytes() / 2; dropped > most {
		p.risky, p.tooLarge = true, dropped > p.Buckets.GetUndoableBytes()
		effects = append(effects, fmt.Sprintf("this drops %s of keys and blobs, and the history keeps only %s, so undo may fail",
			output.Size(dropped), output.Size(most)))
	}
	if changed, most := restorer.RowsToUndo(p.Databases); changed > most {
		p.risky, p.tooLarge = true, p.tooLarge || changed/2 > most
		effects = append(effects, fmt.Sprintf("this changes %s of databases, and the history keeps only %s of one change, so undo may "+
			"fail; save a snapshot first", output.Size(changed), output.Size(most)))
	}
	if !p.c.IO.JSON {
		for _, line := range p.changes.lines() { // notes would leave out the lines that repeat
			fmt.Fprintln(p.c.IO.Err, output.Clean(line))
		}
	}
	for _, line := range effects {
		p.c.IO.Remark("%s", line)
	}
}

func kindOf(b *pb.BucketChange) string {
	if b.GetBlobs() {
		return "blob"
	}
	return "key"
}

// leftOut names the data that the app may use, and that a plan from [present] leaves out.
func (p *plan) leftOut(ctx context.Context) []string {
	all, err := client.Ask(ctx, p.c, p.c.Providers.ListProviders, &pb.ListProvidersRequest{})
	if err != nil {
		return append(p.LeftOut(nil), "providers outside of the cluster")
	}
	var providers []*pb.Provider
	for _, status := range all.GetProviders() {
		providers = append(providers, status.GetProvider())
	}
	return p.LeftOut(providers)
}

func (p *plan) noteLeftOut(names []string) {
	if len(names) > 0 {
		p.c.IO.Note("skipping data that isn't named after the app or isn't replicated: %s", restore.List(names))
	}
}

// contents lists the present data of a plan that deletes it.
func (p *plan) contents() string {
	var all []string
	for _, d := range p.Databases {
		all = append(all, fmt.Sprintf("database %s (%s)", d.GetName(), output.Size(d.GetNow().GetSizeBytes())))
	}
	for _, b := range p.Buckets.GetBuckets() {
		all = append(all,
			fmt.Sprintf("%s in %s (%s)", output.Count(int(b.GetDeleted()), kindOf(b)), b.GetName(), output.Size(b.GetDroppedBytes())))
	}
	return restore.List(all)
}

// noteUndo prints the command that returns to a time before the changes, and returns that time. It
// returns nil if the history lacks it.
func (p *plan) noteUndo(ctx context.Context, at time.Time, withRelease bool) *time.Time {
	flags := "--to " + moment.Exactly(at)
	if withRelease {
		flags += " --with-release"
	}
	_, lacks := database.Compare(ctx, p.c, &pb.CompareDatabasesRequest{App: p.App, At: timestamppb.New(at)})
	if p.risky || lacks != nil {
		p.c.IO.Note("the history may lack some earlier data of %s; if so, undoing this with %s needs --from and a backup",
			p.App, flags)
	} else {
		p.c.IO.Remark("to undo this: wasmatrix app restore %s %s", p.App, flags)
	}
	if p.tooLarge || lacks != nil {
		return nil
	}
	return &at
}

// result is the JSON output of the commands.
type result struct {
	App string `json:"app"`
	// The time of the data.
	At time.Time `json:"at"`
	// Restoring to this time undoes the command; null if there is nothing to undo, or no way to.
	UndoAt *time.Time `json:"undo_at"`
	// The release that the app has returned to. The undo then needs --with-release, too.
	Release uint32 `json:"release,omitempty"`
	// What a restore or a removal has announced.
	Changes *changes `json:"changes,omitempty"`
}

func (p *plan) report(r result, format string, args ...any) error {
	if p.c.IO.JSON {
		r.App, r.At, r.Changes = p.App, cmp.Or(p.At, p.Now).UTC(), p.changes
		return output.JSON(p.c.IO.Out, r)
	}
	_, err := fmt.Fprintf(p.c.IO.Out, format+"\n", args...)
	return err
}

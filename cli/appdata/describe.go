package appdata

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/operator/restore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// describe says what the plan does, with a line for each of the first databases and buckets.
func (p *plan) describe(ctx context.Context) {
	var lines, effects []string
	for _, d := range p.databases {
		switch size := d.GetThen().GetSizeBytes(); {
		case !d.GetChanged():
		case size == 0:
			lines = append(lines, fmt.Sprintf("database %s: delete %s", d.GetName(), output.Size(d.GetNow().GetSizeBytes())))
		default:
			lines = append(lines, fmt.Sprintf("database %s: replace by %s", d.GetName(), output.Size(size)))
		}
		if d.GetChanged() && !p.at.IsZero() {
			effects = append(effects, database.Effects(d.GetNow(), d.GetThen())...)
		}
	}
	lines = atMost(lines)
	var dropped uint64
	for _, b := range p.buckets.GetBuckets() {
		if b.GetWritten()+b.GetDeleted() > 0 {
			lines = append(lines, fmt.Sprintf("%ss of %s: write %d, delete %d", kindOf(b), b.GetName(), b.GetWritten(), b.GetDeleted()))
		}
		dropped += b.GetDroppedBytes()
	}
	if most := p.buckets.GetUndoableBytes(); dropped > most {
		p.tooLarge = true
		effects = append(effects, fmt.Sprintf("this drops %s of keys and blobs, and the history keeps only %s, so it may not be undone",
			output.Size(dropped), output.Size(most)))
	}
	for _, line := range slices.Concat(lines, effects) {
		p.c.IO.Remark("%s", line)
	}
	p.noteOthers(ctx)
}

func atMost(lines []string) []string {
	if len(lines) <= restore.MostNamed {
		return lines
	}
	return append(lines[:restore.MostNamed], fmt.Sprintf("and %d more databases", len(lines)-restore.MostNamed))
}

func kindOf(b *pb.BucketChange) string {
	if b.GetBlobs() {
		return "blob"
	}
	return "key"
}

// noteOthers names the data that the app may use, and that the plan leaves out.
func (p *plan) noteOthers(ctx context.Context) {
	app, others := p.find(p.app), map[string]bool{}
	for prefix, what := range map[string]string{
		"sql:database:": "database ", "kv:bucket:": "keys of ", "blob:bucket:": "blobs of ",
	} {
		for _, name := range granted(app, prefix) {
			own := slices.ContainsFunc(p.databases, func(d *pb.DatabaseComparison) bool { return matches(name, d.GetName()) })
			if !fact.NamedAfter(p.app, name) && (!own || what != "database ") {
				others[what+name] = true
			}
		}
	}
	all, err := client.Ask(ctx, p.c, p.c.Providers.ListProviders, &pb.ListProvidersRequest{})
	if err != nil {
		others["providers outside of the cluster"] = true
	}
	for _, status := range all.GetProviders() {
		provider := status.GetProvider()
		stores := slices.Contains([]string{capability.TypeSQL, capability.TypeKV, capability.TypeBlob}, provider.GetProviderType())
		used := slices.ContainsFunc(grantsOf(app), func(g *pb.Grant) bool { return g.GetCapabilityId() == provider.GetProviderId() })
		if stores && used && provider.GetConfig()[capability.ConfigBackend] != capability.BackendRaft {
			others["provider "+provider.GetProviderId()] = true
		}
	}
	if len(others) > 0 {
		p.c.IO.Note("this leaves out what isn't named after the app, or isn't replicated: %s",
			restore.List(slices.Collect(maps.Keys(others))))
	}
}

// contents lists the present data of a plan that deletes it.
func (p *plan) contents() string {
	var all []string
	for _, d := range p.databases {
		all = append(all, fmt.Sprintf("database %s (%s)", d.GetName(), output.Size(d.GetNow().GetSizeBytes())))
	}
	for _, b := range p.buckets.GetBuckets() {
		all = append(all,
			fmt.Sprintf("%s in %s (%s)", output.Count(int(b.GetDeleted()), kindOf(b)), b.GetName(), output.Size(b.GetDroppedBytes())))
	}
	return restore.List(all)
}

// noteUndo prints the command that returns to a time before the changes, and returns that time. It
// returns nil if the history lacks it.
func (p *plan) noteUndo(ctx context.Context, at time.Time) *time.Time {
	_, lacks := database.Compare(ctx, p.c, &pb.CompareDatabasesRequest{App: p.app, At: timestamppb.New(at)})
	if p.tooLarge || lacks != nil {
		p.c.IO.Note("the history may lack some of what %s had before; undoing this with --to %s then needs --from and a backup",
			p.app, database.Exactly(at))
		return nil
	}
	p.c.IO.Remark("to undo this: wasmatrix app restore %s --to %s", p.app, database.Exactly(at))
	return &at
}

// result is the JSON output of the commands.
type result struct {
	App string `json:"app"`
	// The time of the data.
	At time.Time `json:"at"`
	// Restoring to this time undoes the command; null if there is nothing to undo, or no way to.
	UndoAt *time.Time `json:"undo_at"`
}

func (p *plan) report(undoAt *time.Time, format string, args ...any) error {
	if p.c.IO.JSON {
		return output.JSON(p.c.IO.Out, result{p.target, cmp.Or(p.at, p.now).UTC(), undoAt})
	}
	_, err := fmt.Fprintf(p.c.IO.Out, format+"\n", args...)
	return err
}

package web

import (
	"cmp"
	"maps"
	"slices"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// showPlan shows the tables, files, objects, keys and blobs that a restore changes.
func showPlan(plan *pb.RestorePlan, classes []fact.Class) g.Node {
	var all g.Group
	var others []*pb.DatabaseComparison
	var shown []string // volumes, whose buckets have the same names
	for _, d := range plan.GetDatabases() {
		switch {
		case !d.GetChanged():
		case d.GetFiles() != nil:
			shown = append(shown, d.GetName())
			all = append(all, h.H3(mix("Files in ", foreign(d.GetName()))), nameTable(d.GetFiles()))
		case len(d.GetTables()) > 0:
			all = append(all, h.H3(mix(databaseName(d, classes), " ", classed("label", changeOf(d)))),
				h.Table(h.Class("plan"), rows(d.GetTables(), comparedTable, "table", "rows now", "rows then", "difference")),
				g.If(d.GetMoreTables() > 0, empty("And ", count(d.GetMoreTables()), " more tables.")))
		default:
			others = append(others, d)
		}
	}
	if len(others) > 0 {
		row := func(d *pb.DatabaseComparison) g.Node { return comparedDatabase(d, classes) }
		all = append(all, h.H3(g.Text("Objects and databases")),
			h.Table(h.Class("plan"),
				rows(others[:min(len(others), perPage)], row, "name", "size now", "size then", "change")),
			g.If(len(others) > perPage, empty("And ", count(len(others)-perPage), " more.")))
	}
	for _, b := range plan.GetBuckets().GetBuckets() {
		if b.GetWritten()+b.GetDeleted() > 0 && !slices.Contains(shown, b.GetName()) {
			all = append(all, h.H3(either(b.GetBlobs(), "Blobs of ", "Keys of "), foreign(b.GetName())),
				either(b.GetNames() != nil, nameTable(b.GetNames()),
					empty(count(b.GetWritten()), " are written, and ", count(b.GetDeleted()), " are deleted.")))
		}
	}
	return either(len(all) > 0, all, empty("The app has the data of that time already."))
}

func databaseName(d *pb.DatabaseComparison, classes []fact.Class) g.Node {
	if class, id, ok := objectOf(classes, &pb.Database{ProviderId: d.GetProviderId(), Name: d.GetName()}); ok {
		return h.Span(mix("Object ", foreign(cmp.Or(d.GetLabel(), short(id))), " of ", foreign(class.Name)))
	}
	return h.Span(mix("Database ", foreign(d.GetName()), g.If(d.GetLabel() != "", mix(" (", foreign(d.GetLabel()), ")"))))
}

func changeOf(d *pb.DatabaseComparison) string {
	switch {
	case d.GetThen().GetSizeBytes() == 0:
		return "deleted"
	case d.GetNow().GetSizeBytes() == 0:
		return "brought back"
	}
	return "replaced"
}

func comparedDatabase(d *pb.DatabaseComparison, classes []fact.Class) g.Node {
	now, then := d.GetNow().GetSizeBytes(), d.GetThen().GetSizeBytes()
	return h.Tr(cell("name", databaseName(d, classes)), cell("size now", orDash(now > 0, size(now))),
		cell("size then", orDash(then > 0, size(then))), cell("change", changeOf(d)))
}

func comparedTable(t *pb.TableComparison) g.Node {
	counted := func(c *pb.RowCount) g.Node {
		return orDash(c != nil, g.If(c.GetAtLeast(), g.Text("at least ")), count(c.GetRows()))
	}
	now, then, difference := t.GetNow(), t.GetThen(), classed("muted", "same count; values may differ")
	switch {
	case then == nil:
		difference = alarming("deleted")
	case now == nil:
		difference = g.Text("brought back")
	case now.GetAtLeast() || then.GetAtLeast():
		difference = classed("muted", "unknown")
	case now.GetRows() > then.GetRows():
		difference = alarming("−", count(now.GetRows()-then.GetRows()))
	case now.GetRows() < then.GetRows():
		difference = mix("+", count(then.GetRows()-now.GetRows()))
	}
	return h.Tr(cell("table", foreignCode(t.GetName())), cell("rows now", counted(now)), cell("rows then", counted(then)),
		cell("difference", difference))
}

func nameTable(c *pb.NameChanges) g.Node {
	lists := map[string]*pb.NameList{"brought back": c.GetReturned(), "replaced": c.GetReplaced(), "deleted": c.GetDeleted()}
	maps.DeleteFunc(lists, func(_ string, l *pb.NameList) bool { return l.GetCount() == 0 })
	row := func(change string) g.Node {
		l := lists[change]
		return h.Tr(
			cell("names", h.Span(commas(l.GetFirst(), foreignCode), g.If(l.GetCount() > uint64(len(l.GetFirst())), mix(", …")))),
			cell("count", count(l.GetCount())), cell("change", either(change == "deleted", alarming(change), change)))
	}
	return g.Group{
		either(len(lists) > 0, h.Table(h.Class("plan"), rows(slices.Sorted(maps.Keys(lists)), row, "names", "count", "change")),
			empty("No differences were found.")),
		g.If(c.GetIncomplete(), empty("There are too many to compare them all, so more may change.")),
	}
}

// planEffects warns of what the tables don't show.
func planEffects(plan *pb.RestorePlan) g.Node {
	var repeated, waiting, dropped uint64
	for _, d := range plan.GetDatabases() {
		if d.GetChanged() {
			repeated, waiting = repeated+d.GetThen().GetJobs(), waiting+d.GetNow().GetJobs()
		}
	}
	for _, b := range plan.GetBuckets().GetBuckets() {
		dropped += b.GetDroppedBytes()
	}
	kept := plan.GetBuckets().GetUndoableBytes() / 2
	changed, undoable := restorer.RowsToUndo(plan.GetDatabases())
	return g.Group{
		g.If(changed > undoable, said("bad", "This changes ", size(changed), " of databases, and the history keeps only ",
			size(undoable), " of one change, so an undo may be impossible.")),
		g.If(repeated > 0, said("warn", "Jobs that waited then will be held, unless they still wait: ", count(repeated))),
		g.If(waiting > 0, said("warn", "Waiting jobs will be dropped, unless they were sent before then: ", count(waiting))),
		g.If(dropped > kept, said("bad", "This drops ", size(dropped), " of keys and blobs, and the history keeps only ", size(kept),
			", so an undo may be impossible.")),
		g.If(len(plan.GetLeftOut()) > 0, said("warn", "This data stays as it is: ", commas(plan.GetLeftOut(), foreign))),
	}
}

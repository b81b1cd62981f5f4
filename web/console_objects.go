package web

import (
	"slices"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// shownObjects limits the Durable Objects on a page. Each takes a statement.
const shownObjects = 25

// classes returns those of the app's Durable Objects.
func (v *visit) classes() []fact.Class {
	return fact.OwnClasses(fact.SpecsOf(v.app.GetComponents())...)
}

// objectOf returns the class and the id of a database's object, and reports whether it has one.
func objectOf(classes []fact.Class, d *pb.Database) (_ fact.Class, id string, ok bool) {
	for _, class := range classes {
		if id, ok := class.ID(d.GetName()); ok && d.GetProviderId() == capability.TypeSQL {
			return class, id, true
		}
	}
	return fact.Class{}, "", false
}

// showObjects lists the objects that have data. Each leads to its tables.
func showObjects(v *visit) (g.Node, error) {
	all, err := ask(v, v.s.cfg.Data.ListDatabases, &pb.ListDatabasesRequest{})
	classes, wanted, last, more := v.classes(), v.query.Get("name"), v.query.Get("after"), false
	var items g.Group
	for _, d := range all.GetDatabases() {
		class, id, ok := objectOf(classes, d)
		if !ok || d.GetName() <= last || wanted != "" && !slices.Contains(class.Find(wanted), d.GetName()) {
			continue
		}
		if more = len(items) == shownObjects; more || err != nil {
			break
		}
		var item g.Node
		item, err = objectItem(v, class, id, d)
		items, last = append(items, item), d.GetName()
	}
	v.query.Del("in")
	return card("objects", "Durable Objects",
		filterForm(textField("name", "Name or id", wanted, h.ID("q")), h.Button(g.Text("Find"))),
		g.If(len(items) == 0 && err == nil, empty("No such object has data.")), h.Ul(items),
		nextLink(more, v.at("objects", "after", last))), err
}

func objectItem(v *visit, class fact.Class, label string, of *pb.Database) (g.Node, error) {
	v.query.Set("in", capability.TypeSQL+"/"+of.GetName())
	d, err := v.database()
	if err != nil {
		return nil, err
	}
	found, err := d.run(fact.ObjectQuery)
	about := mix(", ", size(of.GetSizeBytes()))
	for _, row := range found.rows {
		if row[0].Int > 0 {
			about = mix(about, ", alarm at ", at(new(time.UnixMilli(row[0].Int).UTC())))
		}
		if row[1].Kind == capability.Text {
			label = csvfile.Text(row[1])
		}
	}
	return h.Li(link(v.at("tables"), foreign(class.Name+" "+label)), about), err
}

package wrangler

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

// The migrations of a file say under which name each class of Durable Objects has its data. So a
// clone of the app finds it, too. People may remove old migrations, so each release also records
// the result, under these keys.
const classesKey, classesTagKey = "object classes", "object tag"

// classes is the result of migrations.
type classes struct {
	stored  map[string]string // by the name of the export
	deleted []fact.Class
}

func (c *classes) create(name, tag string) {
	used := slices.Contains(slices.Collect(maps.Values(c.stored)), name) ||
		slices.ContainsFunc(c.deleted, func(d fact.Class) bool { return d.Stored == name })
	switch {
	case c.stored[name] != "":
	case used:
		c.stored[name] = fmt.Sprintf("%s.%.3x", name, sha256.Sum256([]byte(tag)))
	default:
		c.stored[name] = name
	}
}

func (c *classes) rename(from, to string) {
	c.stored[to] = cmp.Or(c.stored[to], c.stored[from], from)
	delete(c.stored, from)
}

func (c *classes) remove(name string) {
	c.deleted = append(c.deleted, fact.Class{Name: name, Stored: cmp.Or(c.stored[name], name)})
	delete(c.stored, name)
}

// restore continues from the record of the last release.
func (c *classes) restore(record string) {
	clear(c.stored)
	for text := range strings.FieldsSeq(record) {
		if class, err := fact.ParseClass(text); err == nil {
			c.stored[class.Name] = class.Stored
		}
	}
}

// readObjects reads the classes and their bindings.
func (t *translator) readObjects() {
	all := t.readClassMigrations()
	t.readClassExports(all)
	n, named := t.config.Get("durable_objects"), map[string]bool{}
	t.table(n, "bindings", "code_update_strategy")
	if mode := n.Get("code_update_strategy").Get("mode"); t.text(mode) == "deferred" {
		t.note(mode.Place, "code_update_strategy has no effect: a deploy gives objects two seconds to finish their calls")
	}
	for _, b := range t.list(n.Get("bindings")) {
		named[t.bindClass(b, all)] = true
	}
	// Version 0.3 has ignored the migrations of an app with a constraint.
	constrained := slices.ContainsFunc(t.tool, func(v appfile.Value) bool { return v.Setting == "constraint" })
	var record []string
	for _, name := range slices.Sorted(maps.Keys(all.stored)) {
		text := fact.Class{Name: name, Stored: all.stored[name]}.String()
		if record = append(record, text); !named[name] && !t.leftOut(name) && !constrained {
			t.shared.Add("objects", t.config.Place, fact.Unbound+name+"="+text)
			t.HasObjects = true
		}
	}
	if len(record) > 0 || t.Earlier.Stores[classesKey] != "" {
		t.Stores[classesKey] = strings.Join(record, " ") + " "
	}
	kept := slices.Collect(maps.Values(all.stored))
	t.DeletedClasses = slices.DeleteFunc(all.deleted, func(c fact.Class) bool { return slices.Contains(kept, c.Stored) })
}

// bindClass returns the class of a binding, or "" if it belongs to another Worker.
func (t *translator) bindClass(n *tree.Node, all *classes) string {
	t.table(n, "name", "class_name", "script_name", "environment")
	binding, name, app := t.need(n, "name"), t.text(n.Get("class_name")), t.otherWorker(n, "script_name")
	switch {
	case binding == "" || !t.claim(binding, n.Place) || t.need(n, "class_name") == "":
	case app != "":
		t.shared.Add("objects", n.Place, binding+"="+app+"/"+name)
		t.grant(n.Place, capability.TypeHTTP, capability.HTTPApp+app)
	case all.stored[name] == "" && slices.ContainsFunc(all.deleted, func(c fact.Class) bool { return c.Name == name }):
		t.Reject(n.Place, "the class %.40s is deleted, but %.40s is bound to it; remove the binding or the deletion", name, binding)
	default:
		all.create(name, "")
		t.shared.Add("objects", n.Place, binding+"="+fact.Class{Name: name, Stored: all.stored[name]}.String())
		t.HasObjects = true
	}
	if app != "" {
		return ""
	}
	return name
}

// otherWorker returns the app that a key of a binding names, or "" for this one.
func (t *translator) otherWorker(n *tree.Node, key string) string {
	name := t.text(n.Get(key))
	if name == "" || appfile.FitName(name) == t.app {
		return ""
	}
	if environment := t.text(n.Get("environment")); environment != "" && environment != "production" {
		name += "-" + environment
	}
	if name = appfile.FitName(name); name == t.app {
		return ""
	}
	return name
}

func (t *translator) readClassMigrations() *classes {
	all, list := &classes{stored: map[string]string{}}, t.list(t.config.Get("migrations"))
	record := t.Earlier.Stores[classesKey]
	applied := slices.IndexFunc(list, func(m *tree.Node) bool { return record != "" && tagOf(m) == t.Earlier.Stores[classesTagKey] })
	if applied < 0 {
		all.restore(record)
	}
	for n, m := range list {
		t.Stores[classesTagKey] = tagOf(m)
		for _, name := range t.texts(m.Get("deleted_classes")) {
			all.remove(name)
		}
		for _, r := range t.list(m.Get("renamed_classes")) {
			all.rename(t.need(r, "from"), t.need(r, "to"))
		}
		for _, name := range slices.Concat(t.texts(m.Get("new_classes")), t.texts(m.Get("new_sqlite_classes"))) {
			all.create(name, tagOf(m))
		}
		for _, r := range t.list(m.Get("transferred_classes")) {
			if all.create(t.need(r, "to"), tagOf(m)); n > applied {
				t.lackTransfer(r.Place)
			}
		}
		if n == applied {
			all.restore(record)
		}
	}
	return all
}

func tagOf(migration *tree.Node) string { return cmp.Or(migration.Get("tag"), &tree.Node{}).Text }

func (t *translator) lackTransfer(at appfile.Place) {
	if !t.Draft {
		t.lack("transfers", at, "moving objects between apps, so the class would begin empty; script_name binds that of the old app")
	}
}

// readClassExports reads the key that replaces migrations.
func (t *translator) readClassExports(all *classes) {
	var live []string
	for _, e := range t.entries(t.config.Get("exports")) {
		switch kind, state := t.text(e.Get("type")), t.text(e.Get("state")); {
		case kind == "workflow":
			t.lack(e.Key, e.Place, lacking["workflows"])
		case kind != "durable-object":
			if cache := e.Get("cache"); cache != nil && !isFalse(cache.Get("enabled")) {
				t.note(cache.Place, "cache has no effect: %s", withoutEffect["cache"])
			}
		case state == "deleted":
			all.remove(e.Key)
		case state == "renamed":
			all.rename(e.Key, t.need(e, "renamed_to"))
		default:
			if live = append(live, e.Key); strings.Contains(state, "transfer") {
				t.lackTransfer(e.Place)
			}
		}
	}
	for _, name := range live {
		all.create(name, "")
	}
}

package wrangler

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// New data is named after its binding, because the ids in published files are placeholders. Each
// release records which real id has which name, so the data follows its id as it does at
// Cloudflare.

const (
	// ownDatabase is the binding that gets the app's own database.
	ownDatabase = "DB"
	// migrationsKey leaves out the migrations of all databases. In the record of names, it has the
	// database that gets the usual directory.
	migrationsKey = "migrations"
)

// Database is a D1 database that may have migrations.
type Database struct {
	Name  string
	Dir   string // of the migrations
	Named bool   // the file names the directory, so it must exist
	Place appfile.Place
	// Pattern, which is relative to Dir, and Table are empty unless the file sets them.
	Pattern, Table string
}

// store is the binding of a database or a bucket.
type store struct {
	*tree.Node

	binding string
	shared  string   // the real id that makes bindings share their data, or ""
	ids     []string // its keys in the record of names; the most exact one comes first
	name    string   // in the cluster
}

// realName matches the ids and names that are no placeholders, such as "" or <YOUR_ID>.
var realName = map[string]*regexp.Regexp{
	"id":            regexp.MustCompile(`^[0-9a-f]{32}$`),
	"bucket_name":   regexp.MustCompile(`^[a-z0-9-]+$`),
	"database_name": regexp.MustCompile(`^[a-z0-9_-]+$`),
	"database_id":   regexp.MustCompile(`^[0-9a-f-]{36}$`),
}

// realID returns the key and the value of an id, or "" if it is missing or a placeholder.
func (t *translator) realID(n *tree.Node, key string) string {
	if given := t.text(n.Get(key)); realName[key].MatchString(given) && strings.Trim(given, "x0-") != "" {
		return key + "=" + given
	}
	return ""
}

// stores binds the databases or buckets of a key. permission is what grants one of them.
func (t *translator) stores(key string, kind script.Kind, permission, id string, more ...string) (all []*store) {
	for _, n := range t.list(t.config.Get(key)) {
		if binding, ok := t.binding(n, append(more, id)...); ok {
			s := &store{Node: n, binding: binding, shared: t.realID(n, id), name: t.assigned(binding)}
			uuid := t.realID(n, "database_id")
			ids := []string{strings.TrimSpace(uuid + " " + s.shared), uuid, s.shared}
			s.ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" })
			all = append(all, s)
		}
	}
	t.nameStores(all, kind, permission)
	for _, s := range all {
		if !fact.ValidName(s.name) {
			t.Reject(s.Place, "the data of %.40s can't have the name %.80q; want up to 64 letters, digits, dots, dashes or underscores",
				s.binding, s.name)
		}
		t.bind(s.binding, kind, s.name)
		t.Bound[permission+s.name] = s.binding
		if t.assigned(s.binding) == "" {
			for _, id := range append(s.ids, permission+s.binding) {
				t.Stores[id] = s.name
			}
		}
	}
	return all
}

// nameStores gives each store the name that it had before, or else a new one.
func (t *translator) nameStores(all []*store, kind script.Kind, permission string) {
	free := func(name string) bool {
		return !slices.ContainsFunc(all, func(s *store) bool { return s.name == name })
	}
	usual := func(s *store) string {
		if kind == script.D1 && s.binding == ownDatabase {
			return t.File.App
		}
		return t.File.App + "." + appfile.FitName(s.binding)
	}
	unrecorded := func(granted string) bool {
		return t.Earlier.Stores == nil && slices.Contains(t.Earlier.Permissions, granted)
	}
	for _, rule := range []func(*store) (name string, ok bool){
		func(s *store) (name string, _ bool) {
			for _, id := range s.ids {
				name = cmp.Or(name, t.recorded(id, permission))
			}
			return name, true
		},
		func(s *store) (string, bool) {
			name := t.recorded(permission+s.binding, permission)
			return name, free(name)
		},
		func(s *store) (string, bool) { return usual(s), unrecorded(permission + usual(s)) },
		func(s *store) (string, bool) { return usual(s), usual(s) == t.File.App && unrecorded("sql:read") },
		func(s *store) (name string, _ bool) {
			name = usual(s)
			for n := 2; !free(name); n++ {
				name = t.File.App + "." + appfile.FitName(fmt.Sprint(s.binding, "-", n))
			}
			return name, true
		},
	} {
		for _, s := range all {
			name, ok := rule(s)
			for _, other := range all {
				if ok && other.name == "" && (other == s || s.shared != "" && other.shared == s.shared) {
					other.name = cmp.Or(s.name, name)
				}
			}
		}
	}
}

// recorded returns the name that an id had before, or "". A token for the app can write the record,
// so that must not lead to a new grant for the data of another app.
func (t *translator) recorded(id, permission string) string {
	if name := t.Earlier.Stores[id]; fact.NamedAfter(t.File.App, name) || slices.Contains(t.Earlier.Permissions, permission+name) {
		return name
	}
	return ""
}

// assigned returns the name that the key wasmatrix gives the data or the queue of a binding, or "".
func (t *translator) assigned(binding string) string {
	return t.deployed(strings.TrimSpace(t.text(t.config.Get("wasmatrix").Get("data").Get(binding))))
}

func (t *translator) readDatabases() {
	var unnamed []Database
	for _, s := range t.stores("d1_databases", script.D1, "sql:database:", "database_name", "database_id", "preview_database_id",
		"jurisdiction", "migrations_dir", "migrations_table", "migrations_pattern", "database_internal_env") {
		permissions := []string{"sql:read", "sql:write"}
		if s.name != t.File.App {
			permissions = append(permissions, "sql:database:"+s.name)
		}
		t.grant(s.Place, capability.TypeSQL, permissions...)
		if t.leftOut(migrationsKey) {
			continue
		}
		switch d, first := t.database(s), slices.IndexFunc(t.Databases, func(d Database) bool { return d.Name == s.name }); {
		case !d.Named:
			unnamed = append(unnamed, d)
		case first < 0:
			t.Databases = append(t.Databases, d)
		case cleanPath(d.Dir) != cleanPath(t.Databases[first].Dir):
			t.Reject(d.Place, "database %s gets the migrations of %.80s already; put all of its migrations into one directory",
				d.Name, t.Databases[first].Dir)
		}
	}
	unnamed = slices.DeleteFunc(unnamed, func(u Database) bool {
		return slices.ContainsFunc(t.Databases, func(d Database) bool { return d.Name == u.Name || strings.Trim(d.Dir, "./") == u.Dir })
	})
	if len(unnamed) > 0 { // only one database gets the usual directory
		d := unnamed[max(slices.IndexFunc(unnamed, func(d Database) bool { return d.Name == t.Earlier.Stores[migrationsKey] }), 0)]
		t.Databases, t.Stores[migrationsKey] = append(t.Databases, d), d.Name
		slices.SortStableFunc(t.Databases, func(a, b Database) int { return a.Place.Line - b.Place.Line })
	}
}

// database reads what a binding says about its migrations.
func (t *translator) database(s *store) Database {
	d := Database{Name: s.name, Dir: "migrations", Place: s.Place, Table: t.text(s.Get("migrations_table"))}
	if dir := s.Get("migrations_dir"); t.text(dir) != "" {
		d.Dir, d.Named, d.Place = dir.Text, true, dir.Place
	}
	if pattern := s.Get("migrations_pattern"); t.text(pattern) != "" {
		var inside bool
		if d.Pattern, inside = strings.CutPrefix(cleanPath(pattern.Text), cleanPath(d.Dir)+"/"); !inside && cleanPath(d.Dir) != "." {
			t.Reject(pattern.Place, "migrations_pattern %.80q must begin with migrations_dir, which is %.80q", pattern.Text, d.Dir)
		}
	}
	return d
}

func cleanPath(name string) string { return path.Clean(strings.ReplaceAll(name, `\`, "/")) }

package volume

import (
	"context"
	"errors"
	"testing"
)

func TestNewFirstFileKeepsTheTablesOfOthers(t *testing.T) {
	r := newRig(t)
	for app, c := range map[string]struct {
		table, ownFile, want string
		shared               bool
		unknown              error
	}{
		"alone":    {table: "orders", want: "new"},
		"shared":   {table: "orders", shared: true, want: "old"},
		"unsure":   {table: "orders", unknown: errors.New("no leader"), want: "old"},
		"migrated": {table: migrationsTable, want: "old"},
		"chosen":   {table: migrationsTable, shared: true, ownFile: "/data/a.db", want: "new"},
		"other":    {table: "orders", ownFile: "/data/b.db", want: "old"},
	} {
		p := r.run(app)
		p.create("data/a.db", "old")
		r.command(app, "CREATE TABLE "+c.table+" (n)")
		restart := func() {
			p = p.restart()
			p.catalog.cfg.OwnFile = c.ownFile
			p.catalog.cfg.Shared = func(context.Context) (bool, error) { return c.shared, c.unknown }
		}
		for range 2 {
			restart()
			r.must(p.Remove("data/a.db"))
			p.exec(p.create("data/a.db", "new"), "CREATE TABLE orders (n)")
			restart()
			r.equal(p.describe("data"), "a.db=new")
			r.equal(app+" "+r.command(app, words), app+" "+c.want)
		}
		if c.ownFile == "" {
			backup, _ := r.sqliteFile(newRows + "; CREATE TABLE " + migrationsTable + " (n)")
			r.must(p.overwrite("data/a.db", backup))
			r.equal(p.describe("data")+" "+r.command(app, words), "a.db=new new")
		}
	}
}

func TestBackupReplacesASharedDatabase(t *testing.T) {
	r := newRig(t)
	for app, table := range map[string]string{"complete": "orders", "migrated": migrationsTable} {
		p := r.run(app)
		p.catalog.cfg.Shared = func(context.Context) (bool, error) { return true, nil }
		p.exec(p.create("data/a.db", "old"), "CREATE TABLE orders (n)")
		file, _ := r.sqliteFile(newRows + "; CREATE TABLE " + table + " (n)")
		r.must(p.overwrite("data/a.db", file))
		r.equal(p.describe("data")+" "+r.command(app, words), "a.db=new new")
	}
}

func TestChosenFileIsTheAppsDatabaseEvenIfItIsNotTheFirst(t *testing.T) {
	p := newRig(t).run("shop")
	p.catalog.cfg.OwnFile = "/data/app.db"
	p.create("data/cache.db", "cache")
	p.create("data/app.db", "orders")
	p.equal(p.command("shop", words), "orders")
}

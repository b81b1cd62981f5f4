package volume

import "testing"

// The record of a failed step outlived the app's use of the file, so the set-up ran on live data.
func TestUnfinishedSetUpCountsOnlyWhileItsFileIsAsItWasLeft(t *testing.T) {
	const db, plain, dir = "/data/shop.db", "/data/conf/a", "/data/conf"
	writes := func(name string) func(mounted) {
		return func(m mounted) { m.must(write(m.File, name, 0, []byte("live")), m.volume.Sync(m.Context())) }
	}
	updates := func(m mounted) { m.command("shop", "UPDATE users SET name = 'b'") }
	for name, c := range map[string]struct {
		file       string
		meanwhile  func(mounted)
		unfinished bool
	}{
		"database is read":        {db, func(m mounted) { m.command("shop", "SELECT * FROM users") }, true},
		"database is written":     {db, updates, false},
		"other file is written":   {plain, writes("data/conf/b"), true},
		"file is written":         {plain, writes("data/conf/a"), false},
		"directory is left alone": {dir, writes("data/config"), true},
		"directory is filled":     {dir, writes("data/conf/b"), false},
		"process creates it":      {"/data/new", writes("data/new"), false},
		"version 0.7 takes over":  {db, func(m mounted) { m.exec(m.tables(), "UPDATE writer SET number = 7") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			start := func() (mounted, SetUps) {
				m := r.start()
				catalog, err := OpenCatalog(t.Context(), CatalogConfig{App: "shop", Connect: r.connect, Explain: t.Logf})
				r.must(err)
				s := SetUps{Run: r.tables(), Writer: m.volume.cfg.Writer, Catalog: catalog, Path: "/data"}
				r.must(s.Settle(t.Context()))
				return m, s
			}
			step, s := start()
			r.must(s.Begin(t.Context(), "setup", c.file, "release"), step.MkdirAll("data/conf"))
			_, err := s.Catalog.Open(db, true)
			r.must(err, write(step.File, "data/conf/a", 0, []byte("x")), step.volume.Sync(t.Context()))
			r.command("shop", "CREATE TABLE users AS SELECT 'a' AS name")

			process, _ := start()
			if s.Finish(t.Context(), "setup") == nil {
				t.Error("a step that has lost the volume has finished its set-up")
			}
			c.meanwhile(process)
			_, s = start()
			if got, err := s.IsUnfinished(t.Context(), "setup", c.file); got != c.unfinished || err != nil {
				t.Errorf("the step is unfinished: %v, %v", got, err)
			}
		})
	}
}

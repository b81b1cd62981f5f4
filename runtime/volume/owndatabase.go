package volume

import (
	"errors"
	"slices"
)

// One file is the app's own database, which also has its migrations and jobs, and the tables of its
// other components. Without the setting database, that is the first file, which may be a mere
// cache.

// migrationsTable is in each database for which a deploy has had migrations.
const migrationsTable = "wasmatrix_migrations"

func (c *Catalog) mayBeOwn(file string) bool { return c.cfg.OwnFile == "" || c.cfg.OwnFile == file }

// mayReplaceOwn reports whether the content of a file may replace that of the app's own database.
// Unless the user has chosen the file, that must not drop tables that others may have made.
func (c *Catalog) mayReplaceOwn(file string) (bool, error) {
	if c.cfg.OwnFile != "" {
		return c.cfg.OwnFile == file, nil
	}
	refused, err := c.refuses(file)
	if err != nil {
		return false, err
	}
	if refused {
		c.cfg.Explain("%s stays the database %s, because migrations or other components have used %s, and the file lacked tables of "+
			"it; if the file should replace all of %[3]s, deploy with `database: %[1]s`", file, c.Name(file), c.cfg.App)
	}
	return !refused, nil
}

// refuses reports whether a file lacks tables of the app's own database that others may have made.
// It stores that, because the program may create tables with the same names afterwards.
func (c *Catalog) refuses(file string) (bool, error) {
	next, err := c.tables(c.Name(file))
	if isBackup := slices.Contains(next, migrationsTable); isBackup || err != nil {
		return false, err
	}
	old, err := c.tables(c.cfg.App)
	if err != nil {
		return false, err
	}
	lacked, shared, err := c.earlierRefusal(file)
	lacks := slices.ContainsFunc(old, func(table any) bool { return !slices.Contains(next, table) })
	if shared || err != nil || !lacked && !lacks {
		return shared, err
	}
	var unknown error
	if shared = slices.Contains(old, migrationsTable); !shared && c.cfg.Shared != nil {
		shared, unknown = c.cfg.Shared(c.life)
	}
	if shared || unknown != nil {
		_, err = c.query("CREATE TABLE IF NOT EXISTS refused (path TEXT PRIMARY KEY, shared INTEGER NOT NULL); "+
			"REPLACE INTO refused VALUES (?, ?)", file, shared)
	}
	return shared, errors.Join(unknown, err)
}

// earlierRefusal reports whether a file at a path has lacked tables, and whether the database was
// known to be shared then.
func (c *Catalog) earlierRefusal(file string) (lacked, shared bool, _ error) {
	rows, err := c.query("SELECT 1 FROM sqlite_schema WHERE name = 'refused'")
	if len(rows) > 0 {
		rows, err = c.query("SELECT shared FROM refused WHERE path = ?", file)
	}
	return len(rows) > 0, len(rows) > 0 && rows[0][0].Int != 0, err
}

func (c *Catalog) tables(database string) ([]any, error) {
	run, done := c.cfg.Connect(database)
	defer done()
	return run.keys(c.life, "SELECT lower(name) FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'")
}

// explainOwn says so if the setting came too late for a file, or if its path may be mistyped.
func (c *Catalog) explainOwn(file string) {
	switch own := c.cfg.OwnFile; {
	case own == "" || c.known[file].temporary:
	case (file == own) != (c.Name(file) == c.cfg.App):
		c.cfg.Explain("%s is the database %s despite `database: %s`, because %s was in use before that setting",
			file, c.Name(file), own, c.cfg.App)
	case c.Name(own) == "":
		c.cfg.Explain("%s is not the app's own database: that is %s, which the program has not created yet", file, own)
	}
}

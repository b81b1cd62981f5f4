package volume

import "slices"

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
	// A refusal lasts, because the program may create tables with the same names afterwards.
	refused, err := c.wasRefused(file)
	if err == nil && !refused {
		if refused, err = c.dropsSharedTables(file); refused && err == nil {
			_, err = c.query("CREATE TABLE IF NOT EXISTS refused (path TEXT PRIMARY KEY); REPLACE INTO refused VALUES (?)", file)
		}
	}
	if err != nil {
		return false, err
	}
	if refused {
		c.cfg.Explain("%s stays the database %s, because migrations or other components have used %s, and the file lacked tables of "+
			"it; if the file should replace all of %[3]s, deploy with `database: %[1]s`", file, c.Name(file), c.cfg.App)
	}
	return !refused, nil
}

func (c *Catalog) wasRefused(file string) (bool, error) {
	rows, err := c.query("SELECT 1 FROM sqlite_schema WHERE name = 'refused'")
	if len(rows) > 0 {
		rows, err = c.query("SELECT 1 FROM refused WHERE path = ?", file)
	}
	return len(rows) > 0, err
}

// dropsSharedTables reports whether a file lacks tables of the app's own database that others may
// have made. A file with the record of migrations is a backup of all of them.
func (c *Catalog) dropsSharedTables(file string) (bool, error) {
	old, err := c.tables(c.cfg.App)
	if err != nil {
		return false, err
	}
	next, err := c.tables(c.Name(file))
	switch dropped := slices.DeleteFunc(old, func(table any) bool { return slices.Contains(next, table) }); {
	case err != nil, len(dropped) == 0, slices.Contains(next, migrationsTable):
		return false, err
	case slices.Contains(dropped, migrationsTable):
		return true, nil
	case c.cfg.Shared == nil:
		return false, nil
	}
	return c.cfg.Shared(c.life)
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

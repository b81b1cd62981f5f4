package sqlitedriver

var defaults = map[string]string{
	"sqlite3": "PRAGMA foreign_keys=0;PRAGMA lenient_syntax=1;",
}

// Defaults returns the statements that give a new connection the defaults of a driver.
func Defaults(driver string) string { return defaults[driver] }

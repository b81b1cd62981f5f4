package sqlitedriver

import "strings"

// The settings that only our SQLite has. In the real drivers, most are compile options.
const (
	Lenient   = "lenient_syntax"       // text in double quotes, and what Limits allows
	Limits    = "wasmatrix_limits"     // DELETE and UPDATE take a LIMIT
	LikeBlobs = "wasmatrix_like_blobs" // LIKE and GLOB read blobs as text
	Defensive = "wasmatrix_defensive"  // the schema and shadow tables are read-only
)

// PragmaPrefix begins the pragmas that apply a preset, such as PRAGMA wasmatrix_as_mattn. They
// have no value.
const PragmaPrefix = "wasmatrix_as_"

// presets has the settings in which each driver differs from our SQLite.
var presets = map[string][]string{
	"sqlite3":        {"foreign_keys=0", Lenient + "=1", Defensive + "=0", LikeBlobs + "=1"},
	"better_sqlite3": {Limits + "=1"},
	"node_sqlite":    {Defensive + "=0", LikeBlobs + "=1"},
	"mattn":          {"foreign_keys=0", Lenient + "=1", Defensive + "=0", LikeBlobs + "=1"},
	"modernc":        {"foreign_keys=0", Lenient + "=1", Defensive + "=0"},
	"ncruces":        {"trusted_schema=0", Defensive + "=0"},

	// Some drivers let a program choose between these two.
	"defensive": {Defensive + "=1"},
	"unsafe":    {Defensive + "=0"},
}

// Settings returns the pragmas of a preset, or "" for an unknown name.
func Settings(preset string) string {
	if presets[preset] == nil {
		return ""
	}
	return "PRAGMA " + strings.Join(presets[preset], ";PRAGMA ") + ";"
}

package sqlite

import (
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// Programs read the compile options to find out what they can use. SQLite's own list lacks the
// extensions that we register, and doesn't follow the dialect.

func (c *Conn) registerCompileOptions() error {
	connect := func(db *sqlite3.Conn, _, _, _ string, _ ...string) (optionsTable, error) {
		return optionsTable{c}, db.DeclareVTab("CREATE TABLE x (compile_options)")
	}
	//nolint:staticcheck // its successor needs a later version of the language
	err := sqlite3.CreateModule(c.db, "pragma_compile_options", nil, connect)
	return errors.Join(err, c.db.CreateFunction("sqlite_compileoption_used", 1, sqlite3.INNOCUOUS, c.usesCompileOption))
}

func (c *Conn) compileOptions() ([]string, error) {
	options, err := c.texts("PRAGMA compile_options")
	for option, holds := range map[string]bool{
		"ENABLE_FTS5": true, "ENABLE_RTREE": true, "ENABLE_UPDATE_DELETE_LIMIT": c.dialect.takesLimits(),
		"DQS=0": !c.dialect.lenient, "LIKE_DOESNT_MATCH_BLOBS": !c.dialect.likeBlobs,
		"DEFAULT_FOREIGN_KEYS": parseSettings(c.settings)["foreign_keys"] != "0",
	} {
		options = slices.DeleteFunc(options, func(other string) bool { return other == option })
		if holds {
			options = append(options, option)
		}
	}
	slices.Sort(options)
	return options, err
}

// usesCompileOption is the function sqlite_compileoption_used(NAME).
func (c *Conn) usesCompileOption(call sqlite3.Context, args ...sqlite3.Value) {
	if args[0].Type() == sqlite3.NULL {
		return
	}
	name := strings.TrimPrefix(strings.ToUpper(args[0].Text()), "SQLITE_")
	options, err := c.compileOptions()
	if err != nil {
		call.ResultError(err)
		return
	}
	call.ResultBool(slices.ContainsFunc(options, func(option string) bool {
		return option == name || strings.HasPrefix(option, name+"=")
	}))
}

// optionsTable is the table pragma_compile_options. It implements [sqlite3.VTab].
type optionsTable struct{ conn *Conn }

func (optionsTable) BestIndex(*sqlite3.IndexInfo) error { return nil }

func (t optionsTable) Open() (sqlite3.VTabCursor, error) {
	options, err := t.conn.compileOptions()
	return &optionsCursor{options: options}, err
}

// optionsCursor implements [sqlite3.VTabCursor].
type optionsCursor struct {
	options []string
	at      int
}

func (c *optionsCursor) Filter(int, string, ...sqlite3.Value) error {
	c.at = 0
	return nil
}

func (c *optionsCursor) Next() error {
	c.at++
	return nil
}

func (c *optionsCursor) EOF() bool             { return c.at == len(c.options) }
func (c *optionsCursor) RowID() (int64, error) { return int64(c.at + 1), nil }

func (c *optionsCursor) Column(result sqlite3.Context, _ int) error {
	result.ResultText(c.options[c.at])
	return nil
}

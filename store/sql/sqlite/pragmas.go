package sqlite

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// The pragmas that guests may use with a value, besides the [settings]. All may be read.
var (
	// These ask about the database, or change it like a statement.
	plainPragmas = []string{
		"application_id", "foreign_key_check", "foreign_key_list", "incremental_vacuum", "index_info", "index_list", "index_xinfo",
		"integrity_check", "optimize", "quick_check", "table_info", "table_list", "table_xinfo", "user_version",
	}
	// These wait for a later statement, and can't be read until then. So the guest keeps SQLite's
	// connection.
	pendingPragmas = []string{"auto_vacuum", "defer_foreign_keys", "encoding"}
	// These tune what the cluster decides, and have no effect. The value says whether SQLite answers
	// them with a row.
	tuningPragmas = map[string]bool{
		"busy_timeout": true, "cache_spill": false, "checkpoint_fullfsync": false, "fullfsync": false, "hard_heap_limit": true,
		"journal_mode": true, "journal_size_limit": true, "locking_mode": true, "mmap_size": true, "page_size": false,
		"read_uncommitted": false, "soft_heap_limit": true, "synchronous": false, "threads": true, "wal_autocheckpoint": true,
		"wal_checkpoint": true,
	}
)

// pragma is what the authorizer has seen of a statement.
type pragma struct {
	name, value string // in lower case
	sets        bool
}

func (c *Conn) authorizePragma(schema, name, value string) sqlite3.AuthorizerReturnCode {
	p := pragma{name: name, value: value, sets: value != ""}
	if is, hasValue := readPragma(c.text); is && c.pragma.name == "" { // later ones belong to virtual tables
		p.sets = hasValue
		c.pragma = p
	}
	_, tunes := tuningPragmas[name]
	switch {
	case name == "data_version" && c.stepping && schema == "": // FTS5 asks with a schema
		return c.deny("pragma_data_version is not available; use the statement PRAGMA data_version")
	case !p.sets:
	case isForEncryption(name):
		return c.deny("PRAGMA %.40s needs encryption, which replicated databases lack; encrypt the disks of the nodes instead", name)
	case tunes, name == writableSchema: // see setWritableSchema
		return sqlite3.AUTH_IGNORE
	case name == "defer_foreign_keys" && c.InTransaction(): // it ends with the transaction
	case slices.Contains(plainPragmas, name) && (schema != "temp" || c.stepping):
	case isSetting(name) && schema != "temp":
	case name == "schema_version" && schema != "temp" && !c.dialect.defensive:
		c.edits = true
	case slices.Contains(plainPragmas, name), isSetting(name), slices.Contains(pendingPragmas, name):
		c.hasState = true
	default:
		return c.deny("PRAGMA %.40s can't be set, because the cluster decides how databases are stored and locked; remove it", name)
	}
	return sqlite3.AUTH_OK
}

// readPragma reports whether a statement is a pragma, and whether that has a value. The authorizer
// can't tell an empty value from none.
func readPragma(text string) (is, hasValue bool) {
	words := sqltext.Words(text, len([]string{"EXPLAIN", "QUERY", "PLAN", "PRAGMA", "main", ".", "name", "="}))
	for len(words) > 0 && slices.Contains([]string{"explain", "query", "plan"}, words[0]) {
		words = words[1:]
	}
	return len(words) > 0 && words[0] == "pragma", slices.Contains(words, "=") || slices.Contains(words, "(")
}

// answer returns the query that answers a pragma in SQLite's place, or "". SQLite would describe a
// connection that guests share, and a file that it doesn't store.
func (c *Conn) answer(p pragma) (query string, err error) {
	if preset, ok := strings.CutPrefix(p.name, sqlitedriver.PragmaPrefix); ok {
		return "", c.applyPreset(preset)
	}
	if c.dialect.setting(p.name) != nil {
		return c.dialect.query(p.name), nil
	}
	switch p.name {
	case "journal_mode": // what a write-ahead log promises holds, and so does what a journal promises
		if c.InMemory {
			return "SELECT 'memory' AS journal_mode", nil
		}
		if p.value == "wal" || p.value == "delete" {
			c.state.WAL = p.value == "wal"
		}
		if c.state.WAL {
			return "SELECT 'wal' AS journal_mode", nil
		}
		return "SELECT 'delete' AS journal_mode", nil
	case "compile_options":
		return "SELECT compile_options FROM pragma_compile_options()", nil
	case "busy_timeout":
		return fmt.Sprintf("SELECT %d AS timeout", c.busyTimeout(p).Milliseconds()), nil
	case "wal_checkpoint":
		if c.state.WAL {
			return "SELECT 0 AS busy, 0 AS log, 0 AS checkpointed", nil
		}
	case compactPragma:
		return c.vacuumInto()
	case "data_version":
		commits, err := c.peek()
		return fmt.Sprintf("SELECT %d AS data_version", commits-c.state.Commits+1), err
	}
	if p.sets && tuningPragmas[p.name] {
		return "PRAGMA " + p.name, nil
	}
	return "", nil
}

// busyTimeout returns how long the guest waits for other writers. Only a process can set that.
func (c *Conn) busyTimeout(p pragma) time.Duration {
	if p.sets && c.state.Patient {
		var ms int32
		_, _ = fmt.Sscanf(p.value, "%d", &ms) // SQLite takes 0 for anything else, too
		c.state.BusyTimeout = new(time.Duration(max(ms, 0)) * time.Millisecond)
	}
	if c.state.BusyTimeout != nil {
		return *c.state.BusyTimeout
	}
	return 2 * c.source.Patience()
}

// isOn reports whether SQLite takes the value of a pragma for true.
func (p pragma) isOn() bool {
	n, err := strconv.ParseUint(p.value, 0, 64)
	return err == nil && n != 0 || p.value == "on" || p.value == "yes" || p.value == "true"
}

package migrate

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// tool describes another tool's table of versions.
type tool struct {
	table   string
	columns []string // all that the table must have; other tools use the same names for tables
	// ran selects the keys of what has run.
	ran string
	// key returns how the tool knows a migration, or "" if it can't.
	key func(*pb.Migration) string
	// record adds a migration. ?1 is its key, ?2 the SHA-256 hash of its file, and ?3 Drizzle's
	// time. It is empty if the tool would need a checksum of another kind.
	record string
	// latest is set if the tool runs nothing whose key is below the highest number that has run.
	latest bool
	// failed selects what the tool has begun and not finished. It may be empty.
	failed string
}

// byDigits returns the number at the beginning of a name, as it is written.
func byDigits(m *pb.Migration) string {
	return strings.TrimSuffix(m.GetName(), strings.TrimLeft(m.GetName(), "0123456789"))
}

func byVersion(m *pb.Migration) string {
	if m.GetVersion() == 0 && (byDigits(m) == "" || strings.Trim(byDigits(m), "0") != "") {
		return ""
	}
	return strconv.FormatInt(m.GetVersion(), 10)
}

func byDirectory(m *pb.Migration) string { return strings.TrimSuffix(path.Dir(m.GetName()), ".") }

func byDiesel(m *pb.Migration) string {
	version, _, _ := strings.Cut(byDirectory(m), "_")
	return strings.ReplaceAll(version, "-", "")
}

var tools = []tool{
	{
		table: "goose_db_version", columns: []string{"version_id", "is_applied"}, key: byVersion,
		// Old versions of goose add a row for a migration that they undo.
		ran: "SELECT version_id FROM goose_db_version WHERE is_applied AND version_id > 0 " +
			"AND id IN (SELECT max(id) FROM goose_db_version GROUP BY version_id)",
		record: "INSERT INTO goose_db_version (version_id, is_applied) VALUES (CAST(?1 AS INTEGER), 1)",
	},
	{ // golang-migrate
		table: "schema_migrations", columns: []string{"version", "dirty"}, key: byVersion, latest: true,
		ran:    "SELECT version FROM schema_migrations",
		failed: "SELECT 'the dirty version ' || version FROM schema_migrations WHERE dirty",
		record: "INSERT OR REPLACE INTO schema_migrations (rowid, version, dirty) " +
			"SELECT coalesce(min(rowid), 1), max(coalesce(max(version), 0), CAST(?1 AS INTEGER)), 0 FROM schema_migrations",
	},
	{ // dbmate
		table: "schema_migrations", columns: []string{"version"}, key: byDigits,
		ran:    "SELECT version FROM schema_migrations",
		record: "INSERT OR IGNORE INTO schema_migrations (version) VALUES (?1)",
	},
	{ // sql-migrate
		table: "gorp_migrations", columns: []string{"id", "applied_at"}, key: (*pb.Migration).GetName,
		ran:    "SELECT id FROM gorp_migrations",
		record: "INSERT OR IGNORE INTO gorp_migrations (id, applied_at) VALUES (?1, datetime())",
	},
	{
		table: "__diesel_schema_migrations", columns: []string{"version"}, key: byDiesel,
		ran:    "SELECT version FROM __diesel_schema_migrations",
		record: "INSERT OR IGNORE INTO __diesel_schema_migrations (version) VALUES (?1)",
	},
	{
		table: "_prisma_migrations", columns: []string{"migration_name", "finished_at", "rolled_back_at"}, key: byDirectory,
		ran:    "SELECT migration_name FROM _prisma_migrations WHERE finished_at NOT NULL AND rolled_back_at IS NULL",
		failed: "SELECT 'the failed ' || migration_name FROM _prisma_migrations WHERE finished_at IS NULL AND rolled_back_at IS NULL",
		record: "INSERT INTO _prisma_migrations (id, migration_name, checksum, finished_at) " +
			"VALUES (lower(hex(randomblob(16))), ?1, ?2, unixepoch() * 1000)",
	},
	{
		table: "_sqlx_migrations", columns: []string{"version", "success"}, key: byVersion,
		ran: "SELECT version FROM _sqlx_migrations WHERE success",
	},
	{
		table: "flyway_schema_history", columns: []string{"script", "success"}, key: (*pb.Migration).GetName,
		ran: "SELECT script FROM flyway_schema_history WHERE success",
	},
	{ // Drizzle 1.0
		table: "__drizzle_migrations", columns: []string{"hash", "name"}, key: byDirectory,
		ran:    "SELECT name FROM __drizzle_migrations",
		record: "INSERT INTO __drizzle_migrations (name, hash, created_at) VALUES (?1, ?2, unixepoch() * 1000)",
	},
	{
		table: "__drizzle_migrations", columns: []string{"hash", "created_at"}, key: byDrizzle, latest: true,
		ran:    "SELECT CAST(created_at AS INTEGER) FROM __drizzle_migrations UNION ALL SELECT hash FROM __drizzle_migrations",
		record: "INSERT INTO __drizzle_migrations (hash, created_at) VALUES (?2, coalesce(nullif(?3, '0'), unixepoch() * 1000))",
	},
}

// byDrizzle prefers the time in the journal, because line endings change the hash.
func byDrizzle(m *pb.Migration) string {
	if m.GetDrizzleTime() == 0 {
		return m.GetDrizzleHash()
	}
	return strconv.FormatInt(m.GetDrizzleTime(), 10)
}

// wrangler returns the tool whose table has the name that a migration gives.
func wrangler(m *pb.Migration) tool {
	name := cmp.Or(m.GetD1Table(), "d1_migrations")
	return tool{
		table: name, columns: []string{"name"}, key: (*pb.Migration).GetName,
		ran:    "SELECT name FROM " + sqltext.Identifier(name),
		record: "INSERT OR IGNORE INTO " + sqltext.Identifier(name) + " (name) VALUES (?1)",
	}
}

// usedTools returns the tools whose tables the database of a migration has.
func usedTools(run Run, m *pb.Migration) (used []tool, err error) {
	for _, t := range append(slices.Clip(tools), wrangler(m)) {
		columns, err := run.columnsOf(t.table)
		if err != nil {
			return nil, err
		}
		lacks := func(column string) bool { return !slices.Contains(columns, column) }
		if !slices.ContainsFunc(t.columns, lacks) && !slices.ContainsFunc(used, func(u tool) bool { return u.table == t.table }) {
			used = append(used, t)
		}
	}
	return used, nil
}

// ranElsewhere returns the files that another tool has run. ours are the recorded migrations.
func ranElsewhere(run Run, files, ours []*pb.Migration) (map[*pb.Migration]bool, error) {
	ran := map[*pb.Migration]bool{}
	if len(files) == 0 {
		return ran, nil
	}
	used, err := usedTools(run, files[0])
	for _, t := range used {
		keys, err := t.read(run)
		if err != nil {
			return nil, err
		}
		// A file from another branch may have the number of one that has run here, or a lower one.
		var taken []string
		for _, m := range ours {
			taken = append(taken, t.key(m))
		}
		from, to := highest(taken...), highest(keys...)
		for _, m := range files {
			key := t.key(m)
			listed := key != "" && slices.Contains(keys, key) && !slices.Contains(taken, key)
			ran[m] = ran[m] || listed || t.latest && from < highest(key) && highest(key) <= to
		}
	}
	return ran, err
}

// read returns the keys of what has run.
func (t tool) read(run Run) ([]string, error) {
	if t.failed != "" {
		if failed, err := run.column(t.failed); err != nil {
			return nil, err
		} else if len(failed) > 0 {
			return nil, &Failure{Message: fmt.Sprintf("another tool has left the database at %.100s, so it is unknown what has run; "+
				"repair the schema, and correct the table %s with `wasmatrix sql`", failed[0], t.table)}
		}
	}
	return run.column(t.ran)
}

// highest returns the highest number among keys, or -1.
func highest(keys ...string) int64 {
	most := int64(-1)
	for _, key := range keys {
		if n, err := strconv.ParseInt(key, 10, 64); err == nil {
			most = max(most, n)
		}
	}
	return most
}

// recordInTools adds a migration to the tables of other tools.
func recordInTools(run Run, m *pb.Migration) error {
	used, err := usedTools(run, m)
	for _, t := range used {
		args := []string{t.key(m), m.GetDrizzleHash(), strconv.FormatInt(m.GetDrizzleTime(), 10)}
		for len(args) > 0 && !strings.Contains(t.record, fmt.Sprint("?", len(args))) {
			args = args[:len(args)-1]
		}
		if t.key(m) != "" && t.record != "" && err == nil {
			_, err = run.rows(t.record, args...)
		}
	}
	return err
}

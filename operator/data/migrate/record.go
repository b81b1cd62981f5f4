package migrate

import (
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// table records the migrations that have run.
const table = "wasmatrix_migrations"

const createTable = "CREATE TABLE IF NOT EXISTS " + table + ` (
  name TEXT PRIMARY KEY,
  version INTEGER NOT NULL,
  checksum TEXT NOT NULL,
  applied_at TEXT NOT NULL DEFAULT (strftime('%Y-%m-%dT%H:%M:%SZ', 'now'))
)`

// unfinished is the column with the start of a migration's deploy, until a deploy succeeds. The
// tables of version 0.3 lack it.
const unfinished = "unfinished_since"

// begin starts a transaction in which the table is complete.
func begin(run Run) error {
	if err := run.do("BEGIN IMMEDIATE", createTable); err != nil {
		return err
	}
	if columns, err := run.columnsOf(table); err != nil || slices.Contains(columns, unfinished) {
		return err
	}
	return run.do("ALTER TABLE " + table + " ADD " + unfinished + " TEXT")
}

func record(run Run, m *pb.Migration, deployBegan *timestamppb.Timestamp) error {
	since := ""
	if deployBegan != nil {
		since = deployBegan.AsTime().Format(time.RFC3339Nano)
	}
	_, err := run.rows("INSERT INTO "+table+" (name, version, checksum, "+unfinished+") VALUES (?, ?, ?, nullif(?, ''))",
		m.GetName(), strconv.FormatInt(m.GetVersion(), 10), m.GetChecksum(), since)
	return err
}

// Settle records that the deploys of all migrations have ended. It creates a missing table.
func Settle(run Run) error {
	if err := begin(run); err != nil {
		return err
	}
	return run.do("UPDATE "+table+" SET "+unfinished+" = NULL WHERE "+unfinished+" NOT NULL", "COMMIT")
}

// readRecorded returns the migrations that have run, and the start of an unfinished deploy, or nil.
func readRecorded(run Run) (all []*pb.Migration, began *timestamppb.Timestamp, err error) {
	columns, err := run.columnsOf(table)
	if len(columns) == 0 {
		return nil, nil, err
	}
	since := "NULL"
	if slices.Contains(columns, unfinished) {
		since = unfinished
	}
	rows, err := run.rows("SELECT name, checksum, version, " + since + " FROM " + table)
	for _, row := range rows {
		version, _ := strconv.ParseInt(row[2], 10, 64) // 0 if somebody has changed it
		all = append(all, &pb.Migration{Name: row[0], Checksum: row[1], Version: version})
		if at, err := time.Parse(time.RFC3339Nano, row[3]); err == nil && (began == nil || at.Before(began.AsTime())) {
			began = timestamppb.New(at)
		}
	}
	return all, began, err
}

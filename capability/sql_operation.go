package capability

import pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

// Operation is what a node does to a replicated database in place of SQL. Guests have none.
type Operation pb.SQLOperation

const (
	// PlainSQL runs the text of the statement.
	PlainSQL = Operation(pb.SQLOperation_SQL_OPERATION_UNSPECIFIED)
	// LoadFile replaces the database by an SQLite file. Its arguments are an offset and the next part
	// of the file. NULL in place of a part ends the file, and an empty file deletes the database.
	LoadFile = Operation(pb.SQLOperation_SQL_OPERATION_LOAD_FILE)
	// RedoCommits sends early commits to the leader again. Its arguments are their ids and their
	// blocks. No session runs it.
	RedoCommits = Operation(pb.SQLOperation_SQL_OPERATION_REDO_COMMITS)
	// AskVolumeRoom is for the database of a volume. The leader answers how many bytes the disks have
	// for small files and for large ones, or returns no row if it doesn't know.
	AskVolumeRoom = Operation(pb.SQLOperation_SQL_OPERATION_ASK_VOLUME_ROOM)
)

// Text returns the SQL that stands for the operation in version 0.7, which reads only the text of a
// call. A node without a vote can't know the leader's version, so each call has both.
func (o Operation) Text() string {
	switch o {
	case LoadFile:
		return "WASMATRIX LOAD ?, ?"
	case RedoCommits:
		return "WASMATRIX REDO ?, ?"
	case AskVolumeRoom:
		return "SELECT 0 AS room_for_rows, 0 AS room_for_blobs WHERE 0"
	}
	return ""
}

// OperationOf returns the operation that version 0.7 means with a text.
func OperationOf(text string) Operation {
	for _, o := range [...]Operation{LoadFile, RedoCommits, AskVolumeRoom} {
		if text == o.Text() {
			return o
		}
	}
	return PlainSQL
}

// With returns the statement for the operation with some arguments.
func (o Operation) With(args ...Value) Statement {
	s := Statement{Operation: o, Text: o.Text()}
	for _, arg := range args {
		s.Args = s.Args.Append(arg)
	}
	return s
}

// AnswerVolumeRoom turns [AskVolumeRoom] into a statement that returns the answer.
func (s *Statement) AnswerVolumeRoom(forRows, forBlobs int64) {
	s.Operation, s.Text = PlainSQL, "SELECT ?, ?"
	s.Args = Values(nil).Append(Value{Kind: Integer, Int: forRows}).Append(Value{Kind: Integer, Int: forBlobs})
}

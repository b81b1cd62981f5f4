package sqlshell

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

const (
	// maxStatement leaves room for the rest of a request.
	maxStatement = capability.MaxStatement - 64
	// batchBytes is how many bytes of statements are sent together, to save round trips.
	batchBytes = 256 << 10
	// longestReason limits an error of the database, which may quote the rest of a script.
	longestReason = 1000
)

// shell runs what a user types, or a script, in one connection to a database.
type shell struct {
	client *client.Client

	database   string
	lines      sqltext.Splitter
	numbered   bool // errors name their line
	chatty     bool // a person reads the output
	printedCSV bool
	checksKeys bool // foreign keys are on from the start, unlike in sqlite3

	stream        pb.DataService_UseDatabaseClient // nil while there is no connection
	hangUp        context.CancelFunc
	replicated    bool
	inTransaction bool
	unprepared    bool           // the connection still has the foreign keys of a guest
	interrupts    chan os.Signal // nil unless Ctrl-C ends only the statement

	waiting      []sqltext.Statement // complete, but not sent yet
	waitingBytes int
}

// errQuit ends a shell without an error.
var errQuit = errors.New("quit")

// Run runs the statement of the command line, a script on standard input, or a prompt.
func Run(ctx context.Context, c *client.Client) (err error) {
	s := &shell{client: c, database: c.Args().First()}
	if err := s.connect(ctx); err != nil {
		return err
	}
	defer s.disconnect()
	missing := ""
	if s.replicated {
		if _, missing, err = database.LookUp(ctx, c); err != nil {
			return err
		}
	}
	if missing != "" {
		c.IO.Remark("%s; the first change creates it", missing)
	}
	terminal := output.ScreenOf(c.IO.Out).Terminal
	switch statement := c.Args().Get(1); {
	case c.NArg() == 2:
		s.chatty, s.numbered = terminal, strings.Contains(strings.TrimSpace(statement), "\n")
		err = s.script(ctx, strings.NewReader(statement), exactLines)
	case terminal && output.ScreenOf(os.Stdin).Terminal:
		s.chatty = true
		err = s.prompt(ctx)
	default:
		s.numbered = true
		err = s.script(ctx, c.App.Reader, bufio.ScanLines)
	}
	if err == nil && missing != "" && c.IO.JSON { // earlier, it would have disturbed the JSON of an error
		c.IO.Note("before this command: %s", missing)
	}
	return err
}

func (s *shell) connect(ctx context.Context) error {
	return s.client.Persist(ctx, func(ctx context.Context) (err error) {
		ctx, s.hangUp = context.WithCancel(ctx)
		stream, err := s.client.Data.UseDatabase(ctx)
		var resp *pb.UseDatabaseResponse
		if err == nil {
			first := &pb.UseDatabaseRequest{ProviderId: s.client.String("provider"), Database: s.database}
			_ = stream.Send(first) // Recv returns the reason
			resp, err = stream.Recv()
		}
		if err != nil {
			s.hangUp()
			return database.Awaited(s.client.String("provider"), err)
		}
		s.stream, s.replicated, s.lines.Dialect = stream, resp.GetReplicated(), resp.GetDialect()
		s.unprepared = s.replicated && !s.checksKeys
		return nil
	})
}

// disconnect waits until the node has closed the connection, so that the next command finds no
// locks.
func (s *shell) disconnect() {
	if s.stream != nil && s.stream.CloseSend() == nil {
		_, _ = s.stream.Recv() // all statements have been answered
	}
	s.drop()
}

func (s *shell) drop() {
	s.hangUp()
	s.stream = nil
}

// take handles a line of input. Its statements may wait until flush is called.
func (s *shell) take(ctx context.Context, line string) error {
	if command := strings.TrimSpace(line); strings.HasPrefix(command, ".") && !s.lines.Pending() {
		s.lines.Skip()
		if err := s.flush(ctx); err != nil {
			return err
		}
		return s.dotCommand(ctx, strings.Fields(strings.TrimSuffix(command, ";")))
	}
	if err := s.queue(ctx, s.lines.Add(line)); err != nil {
		return err
	}
	if size, line := s.lines.Size(); size > maxStatement { // so a missing quote doesn't fill the memory
		return cmp.Or(s.flush(ctx), s.at(line, statementTooLarge()))
	}
	return nil
}

func statementTooLarge() error {
	return rpc.Errorf(rpc.ResourceExhausted, "the statement is larger than %s, or lacks a closing quote",
		output.Size(capability.MaxStatement))
}

func (s *shell) queue(ctx context.Context, statements []sqltext.Statement) error {
	for _, one := range statements {
		var invalid error
		switch {
		case len(one.Text) > maxStatement:
			invalid = statementTooLarge()
		case !utf8.ValidString(one.Text):
			invalid = rpc.Errorf(rpc.InvalidRequest, "the statement is not UTF-8; convert it, for example with `iconv -f latin1`")
		}
		if invalid != nil || s.waitingBytes+len(one.Text) > batchBytes {
			if err := s.flush(ctx); err != nil {
				return err
			}
		}
		if invalid != nil {
			return s.at(one.Line, invalid)
		}
		s.waiting, s.waitingBytes = append(s.waiting, one), s.waitingBytes+len(one.Text)
	}
	return nil
}

// flush runs the waiting statements, and prints their results.
func (s *shell) flush(ctx context.Context) error {
	batch := s.waiting
	s.waiting, s.waitingBytes = nil, 0
	return s.run(ctx, batch, s.print)
}

// run runs statements until one fails, and calls show with the result of each.
func (s *shell) run(ctx context.Context, batch []sqltext.Statement, show printer) error {
	if len(batch) == 0 {
		return nil
	}
	if s.stream == nil {
		if err := s.connect(ctx); err != nil {
			return err
		}
	}
	if s.unprepared { // with foreign keys, REPLACE would delete the rows that refer to the replaced one
		batch = append([]sqltext.Statement{{Text: capability.NoForeignKeys, Line: batch[0].Line}}, batch...)
	}
	req := &pb.UseDatabaseRequest{}
	for _, one := range batch {
		req.Statements = append(req.Statements, one.Text)
	}
	sent := s.stream.Send(req) == nil // otherwise Recv returns the reason
	if s.interrupts != nil {
		defer s.passInterrupts()()
	}
	for n, one := range batch {
		resp, err := s.stream.Recv()
		if errors.Is(err, io.EOF) {
			err = rpc.Errorf(rpc.CommunicationFailure, "the node has closed the connection")
		}
		if err != nil {
			s.drop()
			return s.at(one.Line, &lostConnection{err, sent})
		}
		if s.inTransaction = resp.GetInTransaction(); s.needsParts(one.Text, resp) {
			if err := s.exportInParts(ctx, one); err != nil {
				return err
			}
			return s.run(ctx, batch[n+1:], show)
		} else if resp.GetErrorStatus() != "" {
			reason := output.Shorten(output.Clean(resp.GetError()), longestReason) + dumpHint(one.Text)
			return s.at(one.Line, rpc.Errorf(rpc.Code(resp.GetErrorStatus()), "%s", reason))
		}
		if s.unprepared {
			s.unprepared = false
		} else if err := show(one.Text, resp); err != nil {
			s.drop()
			return err
		}
	}
	return nil
}

// lostConnection is the error of statements that got no answer.
type lostConnection struct {
	cause error
	sent  bool
}

func (e *lostConnection) Unwrap() error { return e.cause }

func (e *lostConnection) Error() string {
	if !e.sent {
		return e.cause.Error() + "; the statement has not run"
	}
	return e.cause.Error() + "; it is unknown whether the statements from here on have run"
}

// dumpHint has advice for the statement with which sqlite3's .dump begins virtual tables.
func dumpHint(text string) string {
	word, rest := capability.Keyword(text)
	if word != "INSERT" || !strings.Contains(rest, "INTO sqlite_schema") && !strings.Contains(rest, "INTO sqlite_master") {
		return ""
	}
	return "; for a dump with virtual tables, run `sqlite3 new.db < DUMP` and use `wasmatrix sql --load`"
}

// at adds the line of a script to an error.
func (s *shell) at(line int, err error) error {
	if !s.numbered {
		return err
	}
	return fmt.Errorf("line %d: %w", line, err)
}

// passInterrupts lets Ctrl-C end the running statement, until stop is called. If the node doesn't
// answer, a second one ends the connection.
func (s *shell) passInterrupts() (stop func()) {
	stream, hangUp := s.stream, s.hangUp
	answered, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for _, react := range []func(){func() { _ = stream.Send(&pb.UseDatabaseRequest{Interrupt: true}) }, hangUp} {
			select {
			case <-s.interrupts:
				fmt.Fprintln(s.client.IO.Out)
				react()
			case <-answered:
				return
			}
		}
	}()
	return func() {
		close(answered)
		<-ended
	}
}

const dotHelp = `Statements end with a semicolon, and may have several lines. Ctrl-C ends the current one.
.tables         list tables and views
.schema [NAME]  show the CREATE statements, or those of one table
.help           show this text
.quit           leave, like Ctrl-D; an open transaction is rolled back
`

// tablesIn has the query of .tables for each dialect.
var tablesIn = map[capability.Dialect]string{
	capability.SQLite: `SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' ORDER BY 1`,
	capability.Postgres: `SELECT table_name::text AS name FROM information_schema.tables ` +
		`WHERE table_schema = ANY (current_schemas(false)) ORDER BY 1`,
	capability.MySQL: `SELECT table_name AS name FROM information_schema.tables WHERE table_schema = DATABASE() ORDER BY 1`,
}

func (s *shell) dotCommand(ctx context.Context, words []string) error {
	dialect, line := capability.Dialect(s.lines.Dialect), s.lines.Lines()
	wrong := func(format string, args ...any) error {
		return s.at(line, rpc.Errorf(rpc.InvalidRequest, format, args...))
	}
	var query string
	switch command := strings.ToLower(words[0]); {
	case command == ".quit" || command == ".exit" || command == ".q":
		return errQuit
	case command == ".help":
		_, err := io.WriteString(s.client.IO.Out, dotHelp)
		return err
	case command == ".tables" && len(words) == 1:
		query = tablesIn[dialect]
	case command == ".schema" && dialect != capability.SQLite:
		return wrong(".schema works only with SQLite; query information_schema.columns instead")
	case command == ".schema" && len(words) <= 2:
		query = `SELECT sql || ';' AS sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*'`
		if len(words) == 2 {
			query += ` AND tbl_name LIKE ` + csvfile.Quote(strings.Trim(words[1], `"'`))
		}
	case command == ".tables" || command == ".schema":
		return wrong("unexpected argument %q; see .help", words[len(words)-1])
	case command == ".dump" || command == ".backup" || command == ".restore":
		return wrong("there is no %s; copy databases with `wasmatrix sql --dump` and `--load`", command)
	default:
		return wrong("unknown command %q; use .tables, .schema, .help or .quit", words[0])
	}
	return s.run(ctx, []sqltext.Statement{{Text: query, Line: line}}, s.printLines)
}

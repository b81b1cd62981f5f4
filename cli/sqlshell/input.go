package sqlshell

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/peterh/liner"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// maxScriptLine limits a line of a script, which may have many statements.
const maxScriptLine = 64 << 20

// exactLines is like [bufio.ScanLines], but keeps a carriage return at the end of a line. sqlite3
// keeps those of an argument, and drops those of a script.
func exactLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if advance, line, err = bufio.ScanLines(data, atEOF); advance > 0 {
		line = bytes.TrimSuffix(data[:advance], []byte("\n"))
	}
	return advance, line, err
}

// script runs statements until the first error.
func (s *shell) script(ctx context.Context, from io.Reader, split bufio.SplitFunc) error {
	// Statements wait for more of them only while those are at hand: a program may wait for the
	// answer.
	var failed error
	lines := bufio.NewScanner(textfile.NewReader(readerFunc(func(p []byte) (int, error) {
		if failed = s.flush(ctx); failed != nil {
			return 0, failed
		}
		return from.Read(p)
	})))
	lines.Buffer(nil, maxScriptLine)
	lines.Split(split)
	for failed == nil && lines.Scan() && failed == nil && lines.Err() == nil { // after an error, the line may be incomplete
		if s.lines.Lines() == 0 && strings.HasPrefix(lines.Text(), sqltext.FileMagic) {
			return rpc.Errorf(rpc.InvalidRequest, "this is an SQLite file, not a script; use `wasmatrix sql --load %s FILE`", s.database)
		}
		failed = s.take(ctx, lines.Text())
	}
	switch {
	case errors.Is(failed, errQuit):
	case failed != nil:
		return failed
	case errors.Is(lines.Err(), bufio.ErrTooLong):
		return s.at(s.lines.Lines()+1, rpc.Errorf(rpc.ResourceExhausted, "the line is longer than %s", output.Size(maxScriptLine)))
	case lines.Err() != nil:
		return rpc.Errorf(rpc.InvalidRequest, "read the script: %w", lines.Err())
	}
	err := s.queue(ctx, s.lines.Rest())
	if err == nil {
		err = s.flush(ctx)
	}
	if err == nil && s.inTransaction {
		err = rpc.Errorf(rpc.InvalidRequest, "the statements ended inside a transaction, which was rolled back; add COMMIT")
	}
	return err
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// prompt runs what the user types.
func (s *shell) prompt(ctx context.Context) error {
	s.interrupts = make(chan os.Signal, 1)
	signal.Notify(s.interrupts, os.Interrupt)
	defer signal.Stop(s.interrupts)
	editor := liner.NewLiner()
	defer editor.Close()
	editor.SetCtrlCAborts(true)
	editor.SetMultiLineMode(true)
	editor.SetWordCompleter(func(line string, at int) (string, []string, string) { // the editor would drop pasted tabs
		return string([]rune(line)[:at]), []string{" "}, string([]rune(line)[at:])
	})
	if err := readHistory(editor); err != nil {
		s.client.IO.Note("read the history: %s", err)
	}
	defer func() {
		if err := writeHistory(editor); err != nil {
			s.client.IO.Note("store the history: %s", err)
		}
	}()
	fmt.Fprintf(s.client.IO.Err, "Database %s (%s). Statements end with a semicolon; .help lists commands.\n",
		s.database, output.Clean(s.lines.Dialect))
	for {
		switch err := s.promptOnce(ctx, editor); {
		case errors.Is(err, errQuit):
			if s.inTransaction {
				s.client.IO.Note("the open transaction was rolled back")
			}
			return nil
		case err != nil:
			return err
		}
	}
}

// promptOnce handles one line. It returns an error only if the prompt must end.
func (s *shell) promptOnce(ctx context.Context, editor *liner.State) error {
	text := s.database + "> "
	if s.inTransaction {
		text = s.database + "*> "
	}
	if s.lines.Pending() {
		text = fmt.Sprintf("%*s", len(text), "...> ")
	}
	line, err := editor.Prompt(text)
	switch {
	case errors.Is(err, liner.ErrPromptAborted):
		s.lines.Rest()
		return nil
	case errors.Is(err, io.EOF):
		fmt.Fprintln(s.client.IO.Out)
		if len(s.lines.Rest()) > 0 {
			s.client.IO.Note("the last statement has no semicolon, so it has not run")
		}
		return errQuit
	case err != nil:
		return rpc.Errorf(rpc.InvalidRequest, "read from the terminal: %w", err)
	case strings.TrimSpace(line) != "":
		editor.AppendHistory(line)
	}
	select {
	case <-s.interrupts: // it was not meant for this line
	default:
	}
	if err = s.take(ctx, line); err == nil {
		err = s.flush(ctx)
	}
	switch {
	case err == nil || errors.Is(err, errQuit):
		return err
	case s.stream == nil && s.inTransaction: // pasted lines would be committed one by one
		return fmt.Errorf("%w; the transaction has ended with the connection", err)
	}
	s.lines.Rest()
	e := rpc.FromError(err)
	output.ErrorLine(s.client.IO.Err, fmt.Sprintf("%s (%s)", e.Message, e.Code))
	return nil
}

// historyPath returns the file with the lines of earlier prompts, or "" for none.
func historyPath() string {
	login, err := destination.SessionPath()
	if err != nil {
		return ""
	}
	return filepath.Join(filepath.Dir(login), "sql-history")
}

func readHistory(editor *liner.State) error {
	raw, err := os.ReadFile(historyPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for line := range strings.Lines(string(raw)) {
		editor.AppendHistory(output.Clean(strings.TrimSuffix(line, "\n")))
	}
	return err
}

func writeHistory(editor *liner.State) error {
	path := historyPath()
	if path == "" {
		return nil
	}
	var b bytes.Buffer
	_, err := editor.WriteHistory(&b)
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return atomicfile.Write(path, b.Bytes())
}

package logging

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func open(t *testing.T, level slog.Level, out io.Writer) *Log {
	t.Helper()
	l, err := New(Config{Level: level, Format: "text", Out: out})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Level.Close)
	return l
}

func kept(t *testing.T, l *Log) string {
	t.Helper()
	var b bytes.Buffer
	if err := l.WriteRecent(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestLevelChangeAppliesToExistingLoggers(t *testing.T) {
	var out bytes.Buffer
	l := open(t, slog.LevelInfo, &out)
	named := l.Logger().With("node", "n1") // created before the change
	named.Debug("before")
	l.Level.Set(slog.LevelDebug)
	named.Debug("while")
	l.Level.Set(slog.LevelError)
	named.Warn("after")
	if got := out.String(); strings.Contains(got, "before") || !strings.Contains(got, "while") || strings.Contains(got, "after") {
		t.Errorf("written:\n%s", got)
	}
}

func TestInfoLinesAreKeptAtHigherLevels(t *testing.T) {
	var out bytes.Buffer
	l := open(t, slog.LevelError, &out)
	l.Logger().Info("joined")
	l.Logger().Debug("heard")
	l.Level.Set(slog.LevelDebug)
	l.Logger().With("node", "n1").Debug("seen")
	got := kept(t, l)
	if !strings.Contains(got, "joined") || strings.Contains(got, "heard") || !strings.Contains(got, "msg=seen node=n1") {
		t.Errorf("kept:\n%s", got)
	}
	if strings.Contains(out.String(), "joined") {
		t.Errorf("written:\n%s", out.String())
	}
}

func TestTemporaryLevelReturnsToPermanentLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, slog.LevelInfo, io.Discard)
		l.Level.SetFor(slog.LevelDebug, time.Minute)
		until, then := l.Level.Until()
		if l.Level.Level() != slog.LevelDebug || time.Until(until) != time.Minute || then != slog.LevelInfo {
			t.Errorf("%v until %v, then %v", l.Level.Level(), until, then)
		}
		time.Sleep(30 * time.Second)
		l.Level.SetFor(slog.LevelError, time.Minute) // replaces the first change
		time.Sleep(45 * time.Second)
		if l.Level.Level() != slog.LevelError {
			t.Errorf("the timer of the first change ended the second one: %v", l.Level.Level())
		}
		time.Sleep(15*time.Second + 1)
		if until, _ := l.Level.Until(); l.Level.Level() != slog.LevelInfo || !until.IsZero() {
			t.Errorf("%v until %v", l.Level.Level(), until)
		}
		l.Level.SetFor(slog.LevelDebug, time.Minute)
		l.Level.Set(slog.LevelWarn)
		time.Sleep(2 * time.Minute)
		if l.Level.Level() != slog.LevelWarn {
			t.Errorf("a timer undid a permanent change: %v", l.Level.Level())
		}
	})
}

func TestRecentDropsOldestLines(t *testing.T) {
	r := newRecent(3, 20)
	text := func() string {
		var b bytes.Buffer
		if err := r.writeTo(&b); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	for i := range 5 {
		fmt.Fprintf(r, "%d\n", i)
	}
	if got := text(); got != "2\n3\n4\n" {
		t.Errorf("after five lines: %q", got)
	}
	fmt.Fprintln(r, strings.Repeat("x", 15)) // 16 bytes, which leaves space for two lines
	if got := text(); got != "3\n4\n"+strings.Repeat("x", 15)+"\n" {
		t.Errorf("after a long line: %q", got)
	}
	fmt.Fprintln(r, strings.Repeat("y", 20)) // exceeds the limit
	if got := text(); got != "" {
		t.Errorf("after a line above the limit: %q", got)
	}
}

func TestConcurrentLoggingLevelChangesAndReads(t *testing.T) {
	l := open(t, slog.LevelInfo, io.Discard)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for n := range 500 {
				l.Logger().Info("line", "writer", i, "n", n)
				l.Level.SetFor(slog.LevelDebug, time.Microsecond)
				l.Level.Set(slog.LevelInfo)
			}
		})
	}
	wg.Go(func() {
		for range 20 {
			if err := l.WriteRecent(io.Discard); err != nil {
				t.Error(err)
			}
		}
	})
	wg.Wait()
	if lines := strings.Count(kept(t, l), "\n"); lines != 2000 {
		t.Errorf("%d of 2000 lines", lines)
	}
}

func TestInvalidLevelAndFormatAreRejected(t *testing.T) {
	if level, err := ParseLevel("Warning"); err != nil || level != slog.LevelWarn {
		t.Errorf("Warning: %v, %v", level, err)
	}
	if _, err := ParseLevel("loud"); err == nil || !strings.Contains(err.Error(), "must be debug, info, warn or error") {
		t.Errorf("loud: %v", err)
	}
	if _, err := New(Config{Format: "xml", Out: io.Discard}); err == nil {
		t.Error("format xml was accepted")
	}
}

// A node must go on while journald or a pager is stopped.
func TestStoppedReaderLosesLinesButStopsNobody(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	log := open(t, slog.LevelInfo, w).Logger()
	read := func() string {
		all := make([]byte, 1<<20) // more than fits into the pipe
		n, err := r.Read(all)
		if err != nil {
			t.Fatal(err)
		}
		return string(all[:n])
	}
	const unread = 100
	for range unread {
		log.Info("unread", "text", strings.Repeat("x", 3*atomically)) // doesn't fit into a pipe that is almost full
	}
	before := strings.Count(read(), "msg=unread")
	log.Info("read again")
	after := strings.Split(read(), "\n")
	// The last line before the gap may have been written in part.
	if torn := after[0] == ""; torn {
		before--
		after = after[1:]
	}
	missing := fmt.Sprint(" lines=", unread-before)
	if len(after) != 3 || !strings.HasSuffix(after[0], missing) || !strings.Contains(after[1], "read again") {
		t.Errorf("%d lines arrived before the gap, and then %q", before, after)
	}
}

func TestLinesForTheJournalBeginWithTheirPriority(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out bytes.Buffer
		l, err := New(Config{Level: slog.LevelDebug, Format: format, Out: &out, Journal: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
			l.Logger().Log(t.Context(), level, "level=ERROR\n<0>")
		}
		l.Level.Close()
		got := ""
		for line := range strings.Lines(out.String()) {
			got += line[:3]
		}
		if got != "<7><6><4><3>" || strings.HasPrefix(kept(t, l), "<") {
			t.Errorf("%s:\n%s", format, &out)
		}
	}
}

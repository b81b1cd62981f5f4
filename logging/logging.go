package logging

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
)

// Config configures a [Log].
type Config struct {
	Level  slog.Level // initial minimum level
	Format string     // "text" or "json"
	Out    io.Writer
	// Journal begins each line with its [Priority].
	Journal bool
}

// Log holds a node's logger, with its level and most recent lines.
type Log struct {
	Level *Level

	logger *slog.Logger
	recent *recent
}

// New returns a Log that writes to cfg.Out. It also keeps recent lines in memory: those of level
// info and above, even if cfg.Level is higher.
func New(cfg Config) (*Log, error) {
	l := &Log{Level: newLevel(cfg.Level), recent: newRecent(keepLines, keepBytes)}
	options := &slog.HandlerOptions{Level: l.Level}
	var formatted func(io.Writer) slog.Handler
	switch cfg.Format {
	case "text":
		formatted = func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, options) }
	case "json":
		formatted = func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, options) }
	default:
		return nil, fmt.Errorf("%q: must be text or json", cfg.Format)
	}
	written := func(w io.Writer) slog.Handler {
		if cfg.Journal {
			w = prioritized{w}
		}
		return formatted(w)
	}
	out := written(cfg.Out)
	if file, ok := cfg.Out.(*os.File); ok {
		out = written(newOutput(file, written(file)))
	}
	kept := slog.NewTextHandler(l.recent, &slog.HandlerOptions{Level: atMostInfo{l.Level}})
	l.logger = slog.New(tracing.LogHandler(slog.NewMultiHandler(out, kept)))
	return l, nil
}

// Discard returns a Log that discards all lines.
func Discard() *Log {
	return &Log{Level: newLevel(slog.LevelInfo), recent: newRecent(1, 0), logger: slog.New(slog.DiscardHandler)}
}

// Logger returns the logger. It adds the correlation and trace ids from the context to each line.
func (l *Log) Logger() *slog.Logger { return l.logger }

// WriteRecent writes the most recent lines, oldest first.
func (l *Log) WriteRecent(w io.Writer) error { return l.recent.writeTo(w) }

// ParseLevel parses the name of a level.
func ParseLevel(name string) (slog.Level, error) {
	if strings.EqualFold(name, "warning") { // its name in many other programs
		return slog.LevelWarn, nil
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(name)); err != nil {
		return 0, fmt.Errorf("%q: must be debug, info, warn or error", name)
	}
	return level, nil
}

// atMostInfo returns the level of another leveler, but at most info. Lines for bug reports are
// therefore kept even if the node writes only errors.
type atMostInfo struct{ level *Level }

func (a atMostInfo) Level() slog.Level { return min(a.level.Level(), slog.LevelInfo) }

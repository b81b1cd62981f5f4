package raftlink

import (
	"context"
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// LineLog forwards the log lines of Raft or memberlist to a structured log, most of them at debug
// level. Our own packages log what matters to operators.
type LineLog struct {
	Log       *slog.Logger
	Component string
	Hear      func(line string) // sees each line; may be nil
}

// Logger returns a logger for Raft.
func (l LineLog) Logger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Info, DisableTime: true, Output: l})
}

// Write forwards one line.
func (l LineLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if l.Hear != nil {
		l.Hear(text)
	}
	level := levelOf(text)
	if _, rest, ok := strings.Cut(text, "] "); ok {
		text = strings.TrimSpace(rest)
	}
	l.Log.Log(context.Background(), level, text, "component", l.Component) //nolint:sloglint // the library writes the message
	return len(line), nil
}

// levelOf returns the level at which to log a line of Raft's own log. Raft reports each failed
// attempt to reach a voter as an error, and a voter may be absent for days.
func levelOf(line string) slog.Level {
	repeated := []string{
		"failed to accept", "failed to heartbeat", "failed to appendEntries", "failed to make requestVote", ErrAbstains.Error(),
		errBarred.Error(),
	}
	for _, text := range repeated {
		if strings.Contains(line, text) {
			return slog.LevelDebug
		}
	}
	if strings.HasPrefix(line, "[ERR") {
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

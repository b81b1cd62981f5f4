package logging

import (
	"io"
	"log/slog"
	"regexp"
)

// Priority returns the prefix from which journald takes the priority of a line. See sd-daemon(3).
func Priority(level slog.Level) string {
	switch {
	case level >= slog.LevelError:
		return "<3>"
	case level >= slog.LevelWarn:
		return "<4>"
	case level >= slog.LevelInfo:
		return "<6>"
	}
	return "<7>"
}

// levelField matches the level in both formats. Only the time comes before it.
var levelField = regexp.MustCompile(`level(?:=|":")([A-Z]+)`)

// prioritized adds the priority to each line. The handlers of slog write one line at a time.
type prioritized struct{ to io.Writer }

func (p prioritized) Write(line []byte) (int, error) {
	var level slog.Level
	if found := levelField.FindSubmatch(line); found != nil {
		_ = level.UnmarshalText(found[1]) // slog has written it
	}
	if _, err := p.to.Write(append([]byte(Priority(level)), line...)); err != nil {
		return 0, err
	}
	return len(line), nil
}

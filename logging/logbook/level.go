package logbook

import (
	"bytes"
	"cmp"

	"github.com/wasmatrix/wasmatrix/internal/errtext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Levels of entries.
const (
	Debug = pb.LogLevel_LOG_LEVEL_DEBUG
	Info  = pb.LogLevel_LOG_LEVEL_INFO
	Warn  = pb.LogLevel_LOG_LEVEL_WARN
	Error = pb.LogLevel_LOG_LEVEL_ERROR
)

// levelWithin is how far into a line its level is looked for, in bytes.
const levelWithin = 160

// LevelOf returns the level that a line names in the way of a common logger, or else a default.
func LevelOf(line []byte, fallback pb.LogLevel) pb.LogLevel {
	line = line[:min(len(line), levelWithin)]
	if _, rest, ok := bytes.Cut(line, []byte("level")); ok && len(rest) > 0 && (rest[0] == '=' || rest[0] == '"') {
		rest = bytes.TrimLeft(rest, `=": `)
		return cmp.Or(levelNamed(rest[:wordLength(rest)]), fallback)
	}
	for len(line) > 0 && line[0] != '{' {
		switch word := line[:wordLength(line)]; {
		case line[0] == '\x1b': // a color
			_, line, _ = bytes.Cut(line, []byte("m"))
		case len(word) < 2 || word[0] <= '9': // a part of the time
			line = line[max(1, len(word)):]
		case bytes.HasSuffix(word, []byte("Error")), bytes.HasSuffix(word, []byte("Exception")),
			errtext.IsRustPanic(line), bytes.HasPrefix(line, []byte("http: panic serving ")):
			return Error
		default:
			return cmp.Or(levelNamed(word), fallback)
		}
	}
	return fallback
}

func wordLength(b []byte) (n int) {
	for n < len(b) && (b[n]|0x20-'a' < 26 || b[n]-'0' < 10) {
		n++
	}
	return n
}

// levelNamed returns the level with a name in any case, or with a number of pino. It may return 0.
func levelNamed(word []byte) pb.LogLevel {
	var lower [len("traceback") + 1]byte
	size := copy(lower[:], word)
	for n := range size {
		lower[n] |= 0x20
	}
	switch string(lower[:size]) {
	case "trace", "debug", "dbg", "10", "20":
		return Debug
	case "info", "inf", "notice", "30":
		return Info
	case "warn", "warning", "wrn", "40":
		return Warn
	case "error", "err", "fatal", "panic", "critical", "uncaught", "traceback", "50", "60":
		return Error
	}
	return 0
}

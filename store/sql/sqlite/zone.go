package sqlite

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strings"
	"time"
)

// localtimeAt is where SQLite's configuration has the flag bLocaltimeFault, and after it the
// function xAltLocaltime. The library lacks sqlite3_test_control, which would set them.
const localtimeAt = 0x97f38

// followZone makes 'localtime' and 'utc' use the guest's time zone instead of the node's.
func (c *Conn) followZone() error {
	env := c.memory.env
	if binary.LittleEndian.Uint64(env.Buf[localtimeAt:]) != 0 {
		return errors.New("this version of SQLite keeps its function for the local time in an unknown place")
	}
	table := env.X__indirect_function_table()
	binary.LittleEndian.PutUint32(env.Buf[localtimeAt:], 1)
	binary.LittleEndian.PutUint32(env.Buf[localtimeAt+4:], uint32(len(*table)))
	*table = append(*table, (&localClock{conn: c, zone: time.Local}).convert)
	return nil
}

// localClock holds the time zone that a connection has used last.
type localClock struct {
	conn *Conn
	name string
	zone *time.Location
}

// convert reads a time_t in SQLite's memory, and writes a struct tm. It returns 0 if it succeeds.
func (l *localClock) convert(from, to int32) int32 {
	if name := l.conn.state.Zone; name != l.name {
		zone, err := loadZone(name)
		if err != nil {
			return 1
		}
		l.name, l.zone = name, zone
	}
	buf := l.conn.memory.env.Buf
	t := time.Unix(int64(binary.LittleEndian.Uint64(buf[from:])), 0).In(l.zone)
	for n, field := range [...]int{t.Second(), t.Minute(), t.Hour(), t.Day(), int(t.Month()) - 1, t.Year() - 1900} {
		binary.LittleEndian.PutUint32(buf[int(to)+4*n:], uint32(field))
	}
	return 0
}

// loadZone reads TZ as the C library does: as a name, or as a rule such as CST-8, or else as UTC.
func loadZone(name string) (*time.Location, error) {
	if zone, err := time.LoadLocation(cmp.Or(strings.TrimPrefix(name, ":"), "Local")); err == nil {
		return zone, nil
	}
	// Package time takes a rule only from the end of a zone's file (RFC 8536). This one has only UTC.
	const sizes, utc = "\x00\x00\x00\x01\x00\x00\x00\x04", "\x00\x00\x00\x00\x00\x00UTC\x00"
	header := "TZif2" + strings.Repeat("\x00", 31) + sizes + utc
	return time.LoadLocationFromTZData(name, []byte(header+header+"\n"+name+"\n"))
}

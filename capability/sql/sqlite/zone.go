package sqlite

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// localtimeAt is where SQLite's configuration has the flag bLocaltimeFault, and after it the
// function xAltLocaltime. The library lacks sqlite3_test_control, which would set them.
const localtimeAt = 0x27788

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
		zone, err := time.LoadLocation(cmp.Or(strings.TrimPrefix(name, ":"), "Local"))
		if err != nil {
			l.conn.failure = capability.Errorf(capability.InvalidRequest,
				"the local time is unknown, because TZ is %.60q; set it to a name such as Europe/Berlin", name)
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

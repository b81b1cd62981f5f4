package replica

import "time"

// A key's revision is the index of its last write in the log. A founding doesn't know which
// revisions were handed out before it: the log may have been longer on lost nodes, and a restored
// cluster has none of it. So each founding skips to the time in microseconds. No group writes an
// entry per microsecond, so the indexes of all earlier foundings are lower. They stay below 2⁵³,
// which JavaScript and JSON can represent, until the year 2255.

// clockMargin is how many indexes a founding skips if the clock is behind its log. The lost nodes
// had fewer further entries.
const clockMargin = 1 << 32

// foundingIndex returns the index after which a founding continues a log that ends at last.
func foundingIndex(last uint64, now time.Time) uint64 {
	if index := uint64(max(0, now.UnixMicro())); index > last {
		return index
	}
	return last + clockMargin
}

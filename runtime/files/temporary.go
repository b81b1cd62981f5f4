package files

import "strings"

// Some versions of SQLite for WASI, such as 3.50, can't open an empty temporary file. They see that
// its mode isn't 0600, and call fchmod, which is a null pointer there. So large sorts and
// transactions would trap. SQLite leaves a file with content alone, and takes a size of 1 for 0. It
// removes the name right away.

// isTemporaryOfSQLite reports whether a new file is opened like a temporary one of SQLite.
func isTemporaryOfSQLite(name string, how How) bool {
	return how.Exclusive && strings.HasPrefix(name, "etilqs_")
}

// shownSize returns the size that the guest is told for an open file.
func (h *File) shownSize(size int64) int64 {
	if h.temporary && h.node.links > 0 {
		return max(size, 1)
	}
	return size
}

// Package journal keeps an agent's instance records on disk. It writes them with group commit, and
// it recovers everything intact from a damaged file.
//
//   - Memory holds the newest record of each instance, and the entries that are not on disk yet.
//     One goroutine writes and syncs all waiting entries together (writer.go).
//   - Each frame in the file has a marker and a checksum of its own. So a reader can skip damage
//     and continue at the next intact frame (frame.go, open.go).
//   - The writer appends to a file only as long as every write to it has succeeded. After a start,
//     an error, or when the file has grown too much, it writes a new file and renames it over the
//     old one.
//
// We don't use bbolt because it can't read past a flipped bit. Libraries for Raft logs need
// consecutive indexes, which these records don't have.
//
// The journal doesn't decide what to keep, has no history, and stores neither guest memory nor
// output. Only one process at a time may open it; the lock on the node's data directory ensures
// that.
//
//test:core
package journal

// Package damage describes files of a voter that don't contain what was written to them.
//
// An [*Error] says that a copy of a Raft group's data can't be used as a whole. A [List] holds the
// damaged parts of a copy until they are healed, and tells operators about each change. A [Pace]
// keeps the search for damage from slowing down guests.
//
// The package neither finds nor heals damage. Whoever stores a file does that.
package damage

// Package raftlog stores Raft's log in files to which entries are only appended.
//
// A write takes one sync. In bbolt, it takes two syncs and about ten pages. The log consists of
// segments, which are files with consecutive entries. Each entry is a record with checksums
// (record.go). The newest segment may end with zeros, which later writes replace.
//
// [Open] cuts off a torn end, and refuses a log with other damage. Each read checks its record, and
// [Log.Verify] checks all.
//
// The package doesn't store Raft's term and vote, and doesn't repeat writes that fail.
//
//test:core
package raftlog

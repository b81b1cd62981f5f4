// Package stall ends transfers that make no progress. A deadline can't do that: it is too short for
// a slow link, or too long for a dead one.
//
// [Do] and [Watch] end a context, and [Conn] ends reads and writes. Progress is what the transfer
// reports, or what its connection carries. On Linux, that includes the bytes that leave the
// kernel's buffer after the last write, which can take many seconds.
//
// Time is counted in looks at the transfer, so a pause of this process is not a stall.
//
// The package neither repeats nor resumes a transfer.
package stall

// Package clock tells the time in a way that one wrong clock can't spoil.
//
// A node has two times of its own: its wall clock, and the time that it would show without its
// last jump, which the monotonic clock gives. The other nodes tell their times through gossip.
// Those are also continued with the monotonic clock, so they contradict a jump from its first
// moment. [Clock.Now] follows a jump only when most clocks have made it. A sole node believes its
// clock.
//
// A clock that was wrong from the start has no jump to ignore. So whatever deletes by age asks
// [Clock.Limit], which holds the time back to what most nodes say.
//
// Gossip is no authority: the times of other nodes can delay a deletion, but not bring it forward.
// They never make a token or a certificate last longer. Only more than half of the voters can delay
// work, end a token early, or count a node's clock as wrong.
//
// The package sets no clock, and guests see that of their host. Timeouts and leases don't need it,
// because they use the monotonic clock.
package clock

// Package linkwatch finds three faults that gossip survives: a broken link between two nodes, a
// link that loses large packets, and a clock that is off.
//
// Each answer to a ping of gossip carries the node's time, and the nodes that its large packets
// don't reach. Those answers are small, so they arrive when calls don't. Package clock keeps
// the times.
//
// A finding needs several observations in a row. None of them takes a delay alone for a fault,
// since a busy host causes delays, too.
//
// The package only reports. Package operator moves the leadership away from a faulty link.
package linkwatch

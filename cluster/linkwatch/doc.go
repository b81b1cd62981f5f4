// Package linkwatch finds three faults that gossip survives: a broken link between two nodes, a
// link that loses large packets, and a clock that is off.
//
// Each answer to a ping of gossip carries the node's time, the nodes that its large packets don't
// reach, the speed of its disk, and its [Distance]. Those answers are small, so they arrive when
// calls don't. Package clock keeps the times.
//
// A finding needs several observations in a row. None of them takes a delay alone for a fault,
// since a busy host causes delays, too.
//
// Delay and loss are a matter of degree. The package times probes of the links that seem slow, and
// package health scores them.
//
// The package only reports. Its findings are evidence for package succession, which decides who
// should lead.
package linkwatch

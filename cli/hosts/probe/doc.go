// Package probe tests the network between hosts before they run nodes. Each host listens on the
// ports of a node, and tries those of the others with TCP, UDP and large packets.
//
// A listener answers with its host's id. That exposes addresses which lead to another machine, as
// when two private networks use the same numbers.
package probe

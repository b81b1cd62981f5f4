// Package rig has the simulated clusters, nodes and records that the tests of the control plane
// share.
//
// [Leads] returns a leader of four nodes with only its view and its term. The tests of each package
// add their own parts in rig_test.go. A [Leader] also stores metadata, and takes calls through
// gRPC.
package rig

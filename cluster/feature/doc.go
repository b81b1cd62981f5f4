// Package feature decides whether the nodes of a cluster are new enough for something.
//
// A cluster is upgraded one node at a time, so each node registers the names of the features that
// its version has. table.go lists the features that the previous release lacks. [Feature.Require]
// is the rule for those that all nodes need, because any of them may become the leader.
//
// Only nodes of the previous release can work beside this version: see oldest.go. So a feature is
// deleted, with its checks, once it is released.
//
// Nodes register other names in the same list: the types of capabilities, and some settings. This
// package doesn't know those.
package feature

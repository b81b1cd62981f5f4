// Package feature decides whether the nodes of a cluster are new enough for something.
//
// A cluster is upgraded one node at a time, so each node registers the names of the features that
// its version has. table.go lists the features. [Feature.Require] is the rule for those that all
// nodes need, because any of them may become the leader.
//
// Nodes register other names in the same list: the types of capabilities, and some settings. This
// package doesn't know those.
package feature

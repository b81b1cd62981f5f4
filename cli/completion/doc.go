// Package completion completes command lines in bash, zsh and fish.
//
// The scripts in this directory know no commands: they run `wasmatrix __complete`, which calls
// [Propose]. The proposals come from the command tree, and from placeholders such as FILE or NODE
// in its help texts. Names and ids come from the cluster, if it answers within a second.
package completion

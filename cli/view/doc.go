// Package view prints the things of a cluster for people: instances, nodes, events, modules,
// providers, routes and secrets. It decides the columns and the wording.
//
// Its functions take plain values, mostly those of package api, and a writer. They make no calls
// and read no flags, so commands and `wasmatrix top` share them, and golden files test them. A
// short table of only one command may stay in the file of that command.
package view

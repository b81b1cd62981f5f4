// Package logs reads and prints the output of guests, for `wasmatrix logs`, `run --attach`, `dev`
// and `top`.
//
// [Show] carries out `wasmatrix logs`. A [Follower] follows one instance through reconnects and
// moves, and shows each line once. A [Printer] marks the lines of several instances, and keeps
// guests from controlling the terminal.
//
// The logs of nodes are in package logging.
package logs

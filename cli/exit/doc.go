// Package exit has the exit codes of the command line, and turns signals into the end of a context.
//
// To end with a particular code or by a signal, a command returns an [Error], so that deferred
// calls run first. [UntilEnded] is for commands that clean up and then end by the signal.
// [UntilSignal] is for servers, for which a signal is the regular end.
package exit

// Package cli is the list of commands. Each has a file with its name, which holds its help and its
// flags; commands.go lists them all. `wasmatrix agent` and `dev` run nodes, and most other commands
// are clients of one.
//
// A simple command reads its flags, makes one or two calls and prints the answer in that file. A
// larger one calls a package below this one, such as top, sqlshell, dev, logs or deploy. All share
// the packages client, flags, usage, output and view.
//
// [Main] prints errors and turns them into the codes of package exit. The command tree defines all
// flags, their environment variables, defaults and help texts; docs/reference/cli.md is generated
// from it.
//
// Calls are retried within --timeout while the cluster has no leader. A retried start uses the same
// instance ids, so nothing starts twice. The CLI only rejects what it can't parse; the cluster
// validates everything else.
package cli

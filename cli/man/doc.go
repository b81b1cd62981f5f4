// Package man generates manual pages from the command tree, for `wasmatrix man`.
//
// Commands need no code for that. The tests of package cli generate docs/reference/cli.md, without
// this package.
package man

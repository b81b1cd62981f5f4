// Package clitest has what the tests of the command line share: golden files, and text that attacks
// a terminal. The product doesn't import it.
package clitest

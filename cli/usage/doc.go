// Package usage reports mistakes in a command line, and suggests the word that the user has meant.
//
// An [Error] ends a command with exit code 2, and names the command whose help explains the right
// usage. The package prints nothing: cli.Main does.
package usage

// Package ssh runs the system's ssh, so that the user's configuration, keys and known hosts apply.
// It never changes how ssh checks a host's key.
//
// A [Shell] runs scripts as root. The host's login shell sees only a fixed command line. Scripts,
// their values and the password for sudo go through standard input.
package ssh

// Package process runs a script as Node.js runs a program: with the events of package live, signals
// and an exit code. Its clients are the connections of the part net.
//
//test:later
package process

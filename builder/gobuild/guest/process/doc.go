// Package process gives a program with `process: true` its clients, its connections, its lookups
// and its signal. Package glue passes these functions to the standard library.
package process

// Package network sends the connections of package net through the capability tcp.
//
// For WASI, Go has a network that exists only in the memory of the program. Listeners stay on it,
// so a program can still connect to itself.
package network

// Package client sends the requests of every [http.Transport] through the capability http. It
// is for pools and commands; a process has package transport.
package client

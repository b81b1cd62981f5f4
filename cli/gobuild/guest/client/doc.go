// Package client sends the requests of every [http.Transport] through the capability http.
package client

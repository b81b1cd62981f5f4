// Package scripts gives the binary the install script, which `wasmatrix cluster up` runs on hosts.
package scripts

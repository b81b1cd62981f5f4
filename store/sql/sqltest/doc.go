// Package sqltest gives tests real replicated databases, with one voter.
package sqltest

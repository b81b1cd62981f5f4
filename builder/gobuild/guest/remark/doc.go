// Package remark writes into the log what differs from a run outside of wasmatrix.
package remark

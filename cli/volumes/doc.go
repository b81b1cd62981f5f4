// Package volumes keeps a released import path working.
//
// Deprecated: Use [github.com/wasmatrix/wasmatrix/operator/volumes].
package volumes

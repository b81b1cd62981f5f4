// Package csvfile keeps a released import path working.
//
// Deprecated: Use [github.com/wasmatrix/wasmatrix/capability/sql/csvfile].
package csvfile

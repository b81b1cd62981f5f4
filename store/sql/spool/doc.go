// Package spool keeps the rows of large results in temporary files, until their guests read them.
//
// A statement runs to its end before its guest gets the first row. So a slow reader holds no lock,
// no view of the database and nothing on another node. It holds only a file, which this package
// limits in size, number and age.
package spool

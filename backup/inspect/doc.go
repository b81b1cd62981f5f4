// Package inspect looks into databases for the preview of a restore: it counts the rows of tables,
// and finds the names of objects and files.
//
// Apps choose what their databases hold. So the work is limited by the blocks that it reads, all
// lists are short, and a database that SQLite can't read only lacks its details.
package inspect

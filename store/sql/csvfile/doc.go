// Package csvfile reads CSV files as spreadsheets save them, and writes the rows of statements as
// CSV.
//
// [Open] reads a whole file to find its encoding, its separator and what its columns hold, and
// keeps only one row in memory. [File.Convert] then turns fields into SQL literals. A number that
// could mean two things is an error, never a guess.
//
// CSV has no types, so quotes stand in for them: [Write] quotes a text that would be read as a
// number, a blob or NULL. Package encoding/csv doesn't tell whether a field was quoted, and it
// changes the line breaks in fields, so this package has its own scanner.
//
// It runs no statements: package sqlshell does. The console uses this package, too, so that it
// shows, reads and exports values as the command line does.
package csvfile

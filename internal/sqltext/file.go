package sqltext

// FileMagic starts every database file of SQLite.
const FileMagic = "SQLite format 3\x00"

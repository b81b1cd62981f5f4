-- Each file in this directory runs once, in the order of the names. To change the
-- table, add a file such as 0002_done.sql, and leave this one as it is.
CREATE TABLE notes (
  id   INTEGER PRIMARY KEY AUTOINCREMENT,
  text TEXT NOT NULL
);

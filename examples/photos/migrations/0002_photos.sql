CREATE TABLE photos (
  id TEXT PRIMARY KEY,
  user TEXT NOT NULL REFERENCES users,
  state TEXT NOT NULL DEFAULT 'waiting' CHECK (state IN ('waiting', 'ready', 'unreadable'))
);

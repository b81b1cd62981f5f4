CREATE TABLE products (id INTEGER PRIMARY KEY, name TEXT NOT NULL, price REAL, options TEXT);
INSERT INTO products (name, price, options) VALUES
  ('Desk lamp', 39.9, '{"color": "green"}'), ('Notebook', 4.5, '{color: blue}'), ('Fountain pen', 24, NULL);

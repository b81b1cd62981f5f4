CREATE TABLE heads (name, value);
CREATE TABLE tails (name, value);
CREATE TABLE delivered (id);
CREATE TABLE scratch (id INTEGER PRIMARY KEY, value INTEGER);

CREATE TABLE heads (name, value);
CREATE TABLE tails (name, value);
CREATE TABLE delivered (id);

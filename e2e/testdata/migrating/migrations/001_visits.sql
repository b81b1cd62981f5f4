-- +goose Up
CREATE TABLE visits (visitor TEXT PRIMARY KEY, count INTEGER);

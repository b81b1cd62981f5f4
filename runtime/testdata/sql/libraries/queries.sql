-- name: AddAuthor :one
INSERT INTO authors (name, born, alive, bio) VALUES (?, ?, ?, ?) RETURNING *;

-- name: BornBefore :many
SELECT * FROM authors WHERE born < sqlc.arg(day) AND name != sqlc.arg(but) ORDER BY born;

-- name: DeleteAuthors :execrows
DELETE FROM authors WHERE id IN (sqlc.slice(ids));

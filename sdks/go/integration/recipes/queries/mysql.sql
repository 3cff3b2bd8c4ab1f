-- name: AddRelease :exec
INSERT INTO releases (app) VALUES (?);

-- name: CountReleases :one
SELECT count(*) FROM releases WHERE app = ?;

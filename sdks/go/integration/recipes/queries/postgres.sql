-- name: AddRelease :exec
INSERT INTO releases (app) VALUES ($1);

-- name: CountReleases :one
SELECT count(*) FROM releases WHERE app = $1;

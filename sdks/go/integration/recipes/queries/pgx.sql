-- name: CopyReleases :copyfrom
INSERT INTO releases (app) VALUES ($1);

-- name: AddReleases :batchexec
INSERT INTO releases (app) VALUES ($1);

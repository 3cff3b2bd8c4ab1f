-- Replace the two passwords, and run this file once on the primary, as an administrator.

-- The shared log of the Holdfast servers. They create their own tables.
CREATE DATABASE holdfast;
CREATE USER holdfast IDENTIFIED BY 'LOG_PASSWORD';
GRANT SELECT, INSERT, UPDATE, DELETE, CREATE ON holdfast.* TO holdfast;

-- The application. The SDK creates the tables holdfast_transactions and holdfast_history.
CREATE DATABASE shop COLLATE utf8mb4_bin;
CREATE USER shop IDENTIFIED BY 'SHOP_PASSWORD';
GRANT SELECT, INSERT, UPDATE, DELETE, CREATE ON shop.* TO shop;

CREATE TABLE shop.domains (
  app VARCHAR(40) PRIMARY KEY,
  image VARCHAR(64) NOT NULL,
  revision BIGINT NOT NULL
);

CREATE TABLE shop.ready_images (image VARCHAR(64) PRIMARY KEY);

CREATE TABLE shop.undone_images (image VARCHAR(64) PRIMARY KEY);

CREATE TABLE shop.switches (
  id SERIAL PRIMARY KEY,
  app VARCHAR(40) NOT NULL,
  image VARCHAR(64) NOT NULL,
  switched_at TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),
  INDEX (image)
);

version: "2"
sql:
  - engine: mysql
    schema: queries/schema.sql
    queries: queries/mysql.sql
    gen: { go: { out: generated/mysqldb } }
  - engine: postgresql
    schema: queries/schema.sql
    queries: queries/postgres.sql
    gen: { go: { out: generated/postgresdb } }
  - engine: postgresql
    schema: queries/schema.sql
    queries: [queries/postgres.sql, queries/pgx.sql]
    gen: { go: { out: generated/pgxdb, sql_package: pgx/v5 } }

/**
 * The schema migrations. Never edit a released migration; add a new one instead.
 *
 * Types and statements must work in SQLite, MySQL 8 and MariaDB. Keys are short strings, times and booleans are integers,
 * and documents are JSON text. Do not use auto-increment, enums or `RETURNING`. Every table has a primary key.
 *
 * In MySQL, an interrupted migration starts over, and schema changes that were already applied are detected
 * (`mysql/connection.ts`). A migration's row changes must be idempotent.
 *
 * An older Slipway rejects a database with an unknown migration. Each new migration therefore names the engine's new data format,
 * and replicas apply it only once they write that format. Until then, all code must work without the migration: check
 * `SlipwayDb.hasMigration`, or reject the request with `requireMigration`.
 */

import { sql, type AlterTableBuilder, type ColumnDefinitionBuilder, type Kysely } from "kysely";
import type { Migration } from "kysely/migration";

const ID = "varchar(80)";
/**
 * The column type for names. It is long enough for any name, including composite names, and short enough to share a MySQL
 * key with an `ID`. SQLite ignores the length.
 */
const NAME = "varchar(600)";
const HOST = "varchar(253)";
const TIME = "bigint";
const FLAG = "integer";
/** Holds up to 16 MB. MySQL's "text" type is limited to 64 kB. */
const LONG_TEXT = sql`mediumtext`;

type Column = ColumnDefinitionBuilder;
type ColumnType = Parameters<AlterTableBuilder["addColumn"]>[1];

const required = (column: Column): Column => column.notNull();
const key = (column: Column): Column => column.notNull().primaryKey();
const zero = (column: Column): Column => column.notNull().defaultTo(0);
const refersTo =
  (target: string) =>
  (column: Column): Column =>
    column.notNull().references(target);

async function first(db: Kysely<unknown>): Promise<void> {
  await createProjects(db);
  await createParts(db);
  await createDeployments(db);
  await createHistory(db);
  await createRecords(db);
}

async function tokens({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("token")
    .addColumn("id", ID, key)
    .addColumn("name", NAME, (column) => column.notNull().unique())
    .addColumn("hash", ID, (column) => column.notNull().unique())
    .addColumn("role", "varchar(20)", required)
    .addColumn("created_at", TIME, required)
    .addColumn("used_at", TIME)
    .execute();
}

async function uploads({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("upload")
    .addColumn("id", ID, key)
    .addColumn("bytes", "bigint", required)
    .addColumn("sha256", ID, required)
    .addColumn("created_at", TIME, required)
    .addColumn("expires_at", TIME, required)
    .execute();
}

/**
 * Sets each environment's branch to the branch that was most recently deployed to it. Once "main" has been deployed to an
 * environment, it remains the branch, even if "master" was pushed later.
 */
async function earlierBranches(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ id: string; source: string }>`
      select environment_id as id, source from deployment order by number`.execute(db);
  const owners = new Map<string, string>();
  for (const { id, source } of rows) {
    const pushed = (JSON.parse(source) as { branch?: string }).branch;
    if (pushed !== undefined && owners.get(id) !== "main") owners.set(id, pushed);
  }
  for (const [id, name] of owners)
    await sql`update environment set branch = ${name} where id = ${id}`.execute(db);
}

async function previewVariables({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("preview_variable")
    .addColumn("environment_id", ID, refersTo("environment.id"))
    .addColumn("name", NAME, required)
    .addColumn("value", LONG_TEXT, required)
    .addColumn("is_secret", FLAG, required)
    .addColumn("changed_at", TIME, required)
    .addPrimaryKeyConstraint("preview_variable_key", ["environment_id", "name"])
    .execute();
}

async function requests({ schema }: Kysely<unknown>): Promise<void> {
  await schema.alterTable("environment").addColumn("overruled_up_to", "integer", zero).execute();
  await schema
    .createTable("request")
    .addColumn("id", ID, key)
    .addColumn("environment_id", ID, required)
    .addColumn("kind", "varchar(20)", required)
    .addColumn("deployment_id", ID)
    .addColumn("after_number", "integer", required)
    .addColumn("sequence", "integer", required)
    .addColumn("actor", NAME, required)
    .addColumn("reason", LONG_TEXT)
    .addColumn("accepted_at", TIME, required)
    .addColumn("claims_at", TIME)
    .addColumn("is_queued", FLAG, zero)
    .addColumn("wants_release", FLAG, zero)
    .addColumn("releasing_since", TIME)
    .addColumn("ended_as", "varchar(20)")
    .addColumn("invocation_id", ID)
    .execute();
}

/**
 * Adds token scopes. A null scope means unrestricted. Older Slipway versions reject a database that has this migration, so
 * they cannot mistake a project-scoped token for an unrestricted one.
 */
async function tokenScopes({ schema }: Kysely<unknown>): Promise<void> {
  await schema.alterTable("token").addColumn("scope", LONG_TEXT).execute();
  await schema.alterTable("deployment").addColumn("scope", LONG_TEXT).execute();
  await schema.alterTable("upload").addColumn("token_id", ID).execute();
}

async function storedTags({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("stored_tag")
    .addColumn("project_id", ID, refersTo("project.id"))
    .addColumn("tag", NAME, required)
    .addColumn("digest", ID, required)
    .addColumn("pushed_at", TIME, required)
    .addPrimaryKeyConstraint("stored_tag_key", ["project_id", "tag"])
    .execute();
}

async function canaries({ schema }: Kysely<unknown>): Promise<void> {
  await schema.alterTable("deployment").addColumn("canary", LONG_TEXT).execute();
  await schema.alterTable("deployment").addColumn("skips_canary", FLAG, zero).execute();
}

async function namedRecords({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("named_record")
    .addColumn("name", NAME, key)
    .addColumn("value", LONG_TEXT, required)
    .execute();
}

async function treeHolders({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("tree_holder")
    .addColumn("tree", ID, required)
    .addColumn("holder", NAME, required)
    .addPrimaryKeyConstraint("tree_holder_key", ["tree", "holder"])
    .execute();
  await schema.createIndex("tree_holder_holder").on("tree_holder").columns(["holder"]).execute();
}

function addColumn(
  table: string,
  name: string,
  type: ColumnType,
  build?: (column: Column) => Column,
): Migration {
  return { up: ({ schema }) => schema.alterTable(table).addColumn(name, type, build).execute() };
}

export interface SlipwayMigration extends Migration {
  /** The data format that replicas must write before they apply the migration. Required after migration 0017. */
  readonly format?: number;
}

/** The data format of release 0.6.0, whose migrations never wait. */
export const BASE_DATA_FORMAT = 10;

export const sqlMigrations: Readonly<Record<string, SlipwayMigration>> = {
  "0001-first": { up: first },
  "0002-planned-removal": addColumn("deployment", "remove_at", TIME),
  "0003-link-port": addColumn("environment", "port", "integer"),
  "0004-tokens": { up: tokens },
  "0005-uploads": { up: uploads },
  "0006-earlier-project": addColumn("project", "earlier_id", ID),
  "0007-branch": addColumn("environment", "branch", LONG_TEXT),
  "0008-earlier-branches": { up: earlierBranches },
  "0009-preview-variables": { up: previewVariables },
  "0010-handing-over": addColumn("environment", "is_handing_over", FLAG, zero),
  "0011-requests": { up: requests },
  "0012-token-scopes": { up: tokenScopes },
  "0013-given-name": addColumn("environment", "given_name", NAME),
  "0014-stored-tags": { up: storedTags },
  "0015-canaries": { up: canaries },
  "0016-named-records": { up: namedRecords },
  "0017-tree-holders": { up: treeHolders },
};

/** Returns the names of the migrations that a data format allows. */
export function migrationsOfFormat(format: number): readonly string[] {
  return Object.entries(sqlMigrations)
    .filter(([, migration]) => (migration.format ?? BASE_DATA_FORMAT) <= format)
    .map(([name]) => name);
}

async function createProjects({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("counter")
    .addColumn("name", NAME, key)
    .addColumn("value", "bigint", required)
    .execute();

  await schema
    .createTable("project")
    .addColumn("id", ID, key)
    .addColumn("name", NAME, (column) => column.notNull().unique())
    .addColumn("origins", LONG_TEXT, required)
    .addColumn("created_at", TIME, required)
    .addColumn("deletion_id", ID)
    .execute();

  await schema
    .createTable("environment")
    .addColumn("id", ID, key)
    .addColumn("project_id", ID, refersTo("project.id"))
    .addColumn("name", NAME, required)
    .addColumn("label", ID, (column) => column.notNull().unique())
    .addColumn("live_id", ID)
    .addColumn("route_version", "bigint", zero)
    .addColumn("latest_number", "integer", zero)
    .addColumn("is_stopped", FLAG, zero)
    .addColumn("replacing_id", ID)
    .addColumn("held_up_to", "integer")
    .addColumn("held_by", NAME)
    .addColumn("held_reason", LONG_TEXT)
    .addColumn("held_at", TIME)
    .addColumn("created_at", TIME, required)
    .addUniqueConstraint("environment_name", ["project_id", "name"])
    .execute();
}

async function createParts({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("variable")
    .addColumn("environment_id", ID, refersTo("environment.id"))
    .addColumn("name", NAME, required)
    .addColumn("value", LONG_TEXT, required)
    .addColumn("is_secret", FLAG, required)
    .addColumn("changed_at", TIME, required)
    .addPrimaryKeyConstraint("variable_key", ["environment_id", "name"])
    .execute();

  await schema
    .createTable("domain")
    .addColumn("host", HOST, key)
    .addColumn("environment_id", ID, refersTo("environment.id"))
    .addColumn("created_at", TIME, required)
    .execute();
  await schema.createIndex("domain_environment").on("domain").columns(["environment_id"]).execute();
}

async function createDeployments({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("deployment")
    .addColumn("id", ID, key)
    .addColumn("environment_id", ID, refersTo("environment.id"))
    .addColumn("number", "integer", required)
    .addColumn("status", "varchar(20)", required)
    .addColumn("status_version", "integer", zero)
    .addColumn("source", LONG_TEXT, required)
    .addColumn("source_digest", ID)
    .addColumn("plan", LONG_TEXT)
    .addColumn("instances", "integer", zero)
    .addColumn("variables", LONG_TEXT, required)
    .addColumn("failure_code", "varchar(40)")
    .addColumn("failure_message", LONG_TEXT)
    .addColumn("failure_lines", LONG_TEXT)
    .addColumn("trigger", "varchar(20)", required)
    .addColumn("actor", NAME, required)
    .addColumn("superseded_by", ID)
    .addColumn("client_key", NAME)
    .addColumn("created_at", TIME, required)
    .addColumn("ended_at", TIME)
    .addColumn("live_at", TIME)
    .addColumn("invocation_id", ID)
    .addUniqueConstraint("deployment_number", ["environment_id", "number"])
    .addUniqueConstraint("deployment_client_key", ["environment_id", "client_key"])
    .execute();
  await schema.createIndex("deployment_status").on("deployment").columns(["status"]).execute();
  await schema.createIndex("deployment_invocation").on("deployment").columns(["invocation_id"]).execute();
}

async function createHistory({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("step")
    .addColumn("deployment_id", ID, refersTo("deployment.id"))
    .addColumn("name", NAME, required)
    .addColumn("attempt", "integer", required)
    .addColumn("step_key", NAME, required)
    .addColumn("status", "varchar(20)", required)
    .addColumn("begun_at", TIME, required)
    .addColumn("ended_at", TIME)
    .addColumn("note", LONG_TEXT)
    .addColumn("result", LONG_TEXT)
    .addPrimaryKeyConstraint("step_key", ["deployment_id", "name", "attempt"])
    .execute();

  await schema
    .createTable("activation")
    .addColumn("id", NAME, key)
    .addColumn("environment_id", ID, refersTo("environment.id"))
    .addColumn("route_version", "bigint", required)
    .addColumn("kind", "varchar(20)", required)
    .addColumn("outcome", "varchar(20)", required)
    .addColumn("from_id", ID)
    .addColumn("to_id", ID, required)
    .addColumn("actor", NAME, required)
    .addColumn("reason", LONG_TEXT)
    .addColumn("at", TIME, required)
    .execute();
  await schema
    .createIndex("activation_environment")
    .on("activation")
    .columns(["environment_id", "route_version"])
    .execute();

  await schema
    .createTable("deletion")
    .addColumn("id", ID, key)
    .addColumn("project_id", ID, required)
    .addColumn("project_name", NAME, required)
    .addColumn("state", "varchar(20)", required)
    .addColumn("due_at", TIME, required)
    .addColumn("actor", NAME, required)
    .addColumn("reason", LONG_TEXT)
    .addColumn("created_at", TIME, required)
    .addColumn("invocation_id", ID)
    .execute();
}

async function createRecords({ schema }: Kysely<unknown>): Promise<void> {
  await schema
    .createTable("event")
    .addColumn("seq", "bigint", key)
    .addColumn("at", TIME, required)
    .addColumn("project_id", ID, required)
    .addColumn("environment_id", ID)
    .addColumn("deployment_id", ID)
    .addColumn("kind", "varchar(20)", required)
    .addColumn("detail", LONG_TEXT, required)
    .execute();

  await schema
    .createTable("audit")
    .addColumn("id", ID, key)
    .addColumn("at", TIME, required)
    .addColumn("actor", NAME, required)
    .addColumn("action", "varchar(40)", required)
    .addColumn("target", NAME, required)
    .addColumn("detail", LONG_TEXT, required)
    .execute();
  await schema.createIndex("audit_at").on("audit").columns(["at"]).execute();
}

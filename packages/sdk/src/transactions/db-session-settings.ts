/**
 * Saves and restores the role and schema of a database session. A transaction function may switch both to those of a tenant.
 * The SDK's own statements need the pool's role, and the connection must return to the pool without the tenant's settings.
 */
import { firstRow, type DatabaseAdapter } from "./database.ts";
import type { TxDriver } from "./drivers/driver.ts";

export const TX_TICKET_TABLE = "holdfast_transactions";

type Adapter = DatabaseAdapter<unknown>;

/** `path` is the search path in PostgreSQL, and the current database in MySQL. */
export type DbSessionSettings = {
  readonly login?: string;
  readonly role: string | null;
  readonly path: string | null;
};

export type DbSessionDefaults = DbSessionSettings & {
  /** The schema or database that contains the ticket table, or in which the table will be created. */
  readonly home: string | null;
};

const POSTGRES_NAMES = { login: "session_authorization", role: "role", path: "search_path" } as const;

const CURRENT = {
  postgres: Object.entries(POSTGRES_NAMES)
    .map(([column, name]) => `current_setting('${name}') AS ${column}`)
    .join(", "),
  mysql: "CURRENT_ROLE() AS role, DATABASE() AS path",
};

const DEFAULTS = {
  postgres:
    `SELECT ${CURRENT.postgres}, coalesce((SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace ` +
    `WHERE c.oid = to_regclass('${TX_TICKET_TABLE}')), current_schema())::text AS home`,
  mysql: `SELECT ${CURRENT.mysql}, DATABASE() AS home`,
};

const NONE: DbSessionSettings = { role: null, path: null };

const known = new WeakMap<Adapter, DbSessionDefaults>();

/**
 * Returns the pool's default session settings, which are read once and cached. Call this outside a transaction, because it
 * may need its own connection.
 */
export async function cachedDbDefaults(db: Adapter): Promise<DbSessionDefaults> {
  return known.get(db) ?? (await readDbDefaults(db));
}

/** Reads the defaults again, and replaces the value that `cachedDbDefaults` has cached. */
export async function readDbDefaults(db: Adapter): Promise<DbSessionDefaults> {
  if (db.dialect === "sqlite") return { ...NONE, home: null };
  const defaults = firstRow(await db.query(DEFAULTS[db.dialect])) as DbSessionDefaults;
  known.set(db, defaults);
  return defaults;
}

/**
 * Reads the session's current settings. If `isFirst` is true, this avoids taking a snapshot in PostgreSQL, so that the
 * transaction function can still send SET TRANSACTION.
 */
export async function readDbSettings(db: Adapter, tx: unknown, isFirst = false): Promise<DbSessionSettings> {
  if (db.dialect === "sqlite") return NONE;
  if (db.dialect === "mysql" || !isFirst)
    return firstRow(await db.query(`SELECT ${CURRENT[db.dialect]}`, tx)) as DbSessionSettings;
  const show = async (name: string): Promise<string> =>
    String(Object.values(firstRow(await db.query(`SHOW ${name}`, tx)) as object)[0]);
  const { login, role, path } = POSTGRES_NAMES;
  return { login: await show(login), role: await show(role), path: await show(path) };
}

/**
 * Reverts the settings to `before`. For PostgreSQL, returns a statement that must be sent just before COMMIT. That statement
 * reapplies the function's settings for the rest of the transaction, so that deferred triggers run with them.
 */
export async function restoreDbSettings(
  db: TxDriver,
  tx: unknown,
  { before, defaults }: { readonly before: DbSessionSettings; readonly defaults: DbSessionSettings },
): Promise<string | undefined> {
  const current = await readDbSettings(db, tx);
  if (db.dialect === "mysql") {
    if (current.role !== before.role) await db.query(`SET ROLE ${mysqlRoles(before.role)}`, tx);
    if (current.path === before.path) return undefined;
    // MySQL cannot deselect the current database, so the connection must be discarded.
    if (before.path === null) db.discard?.(tx);
    else await db.query(`USE ${quoteSqlName(db, before.path)}`, tx);
    return undefined;
  }
  // Setting the session's user also resets its role.
  const changed = (["login", "role", "path"] as const).filter(
    (key) => current[key] !== before[key] || (key === "role" && current.login !== before.login),
  );
  if (changed.length === 0) return undefined;
  const set = (key: keyof DbSessionSettings, settings: DbSessionSettings, isLocal: boolean): string =>
    `set_config('${POSTGRES_NAMES[key]}', ${literal(settings[key] ?? "")}, ${isLocal}) AS ${key}`;
  // A value that is not the pool's default may come from an adapter's SET LOCAL, so it must not outlive the transaction.
  await db.query(
    `SELECT ${changed.map((key) => set(key, before, before[key] !== defaults[key])).join(", ")}`,
    tx,
  );
  return `SELECT ${changed.map((key) => set(key, current, true)).join(", ")}`;
}

export function quoteSqlName({ dialect }: Pick<Adapter, "dialect">, name: string): string {
  const quote = dialect === "mysql" ? "`" : '"';
  return quote + name.replaceAll(quote, quote + quote) + quote;
}

function literal(text: string): string {
  return `E'${text.replaceAll(/['\\]/g, "$&$&")}'`;
}

/** CURRENT_ROLE() is a quoted list or "NONE" in MySQL, and a name or NULL in MariaDB. */
function mysqlRoles(roles: string | null): string {
  if (roles === null || roles === "NONE") return "NONE";
  return roles.startsWith("`") ? roles : quoteSqlName({ dialect: "mysql" }, roles);
}

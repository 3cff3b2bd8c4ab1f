/**
 * The role and schema of a database session. A transaction's function may switch both to those of a tenant. The SDK's own statements
 * need the pool's role, and the connection must return to the pool without the tenant's settings.
 */
import { firstRow, type DatabaseAdapter } from "./database.ts";

export const TABLE = "holdfast_transactions";

type Adapter = DatabaseAdapter<unknown>;

/** `path` is the search path in PostgreSQL, and the current database in MySQL. */
type Settings = { readonly login?: string; readonly role: string | null; readonly path: string | null };

export type Defaults = Settings & {
  /** The schema or database that has the table of tickets, or in which it is to be created. */
  readonly home: string | null;
  /** PostgreSQL: the search path that RESET gives. */
  readonly reset?: string;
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
    `SELECT ${CURRENT.postgres}, (SELECT reset_val FROM pg_settings WHERE name = 'search_path') AS reset, ` +
    "coalesce((SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace " +
    `WHERE c.oid = to_regclass('${TABLE}')), current_schema())::text AS home`,
  mysql: `SELECT ${CURRENT.mysql}, DATABASE() AS home`,
};

const known = new WeakMap<Adapter, Defaults>();

/** The settings of the pool's sessions, read once. Call this outside of a transaction: it may need a connection of its own. */
export async function defaultsOf(db: Adapter): Promise<Defaults> {
  return known.get(db) ?? (await readDefaults(db));
}

/** Replaces what `defaultsOf` remembers. */
export async function readDefaults(db: Adapter): Promise<Defaults> {
  if (db.dialect === "sqlite") return { role: null, path: null, home: null };
  const defaults = firstRow(await db.query(DEFAULTS[db.dialect])) as Defaults;
  known.set(db, defaults);
  return defaults;
}

/**
 * Gives the session its default settings again. Returns a statement to send before COMMIT, if one is needed: the deferred triggers of
 * PostgreSQL must run with the settings that the function left.
 */
export async function restoreDefaults(
  db: Adapter,
  defaults: Defaults,
  tx: unknown,
): Promise<string | undefined> {
  if (db.dialect === "sqlite") return undefined;
  const current = firstRow(await db.query(`SELECT ${CURRENT[db.dialect]}`, tx)) as Settings;
  if (db.dialect === "mysql") {
    if (current.role !== defaults.role) await db.query(`SET ROLE ${mysqlRoles(defaults.role)}`, tx);
    if (current.path !== defaults.path && defaults.path !== null)
      await db.query(`USE ${quoteName(db, defaults.path)}`, tx);
    return undefined;
  }
  // Setting the session's user also resets its role.
  const changed = (["login", "role", "path"] as const).filter(
    (key) => current[key] !== defaults[key] || (key === "role" && current.login !== defaults.login),
  );
  if (changed.length === 0) return undefined;
  const select = (settings: Settings, isLocal: boolean): string =>
    `SELECT ${changed.map((key) => `set_config('${POSTGRES_NAMES[key]}', ${literal(settings[key])}, ${isLocal}) AS ${key}`).join(", ")}`;
  // NULL resets the path, so that a default that has been altered since it was read stays in effect.
  await db.query(
    select({ ...defaults, path: defaults.path === defaults.reset ? null : defaults.path }, false),
    tx,
  );
  return select(current, true);
}

export function quoteName({ dialect }: Pick<Adapter, "dialect">, name: string): string {
  const quote = dialect === "mysql" ? "`" : '"';
  return quote + name.replaceAll(quote, quote + quote) + quote;
}

function literal(text: string | null | undefined): string {
  return typeof text === "string" ? `E'${text.replaceAll(/['\\]/g, "$&$&")}'` : "NULL";
}

/** CURRENT_ROLE() is a quoted list or "NONE" in MySQL, and a name or NULL in MariaDB. */
function mysqlRoles(roles: string | null): string {
  if (roles === null || roles === "NONE") return "NONE";
  return roles.startsWith("`") ? roles : quoteName({ dialect: "mysql" }, roles);
}

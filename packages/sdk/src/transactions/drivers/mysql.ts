/** The driver for a pool of `mysql2/promise`. */
import type { MysqlPool } from "../database.ts";
import type { StatementGate, StatementOutcome } from "../statement-gate.ts";
import {
  copyOf,
  guarded,
  invoke,
  reportTo,
  sqlOf,
  withCallback,
  type Driver,
  type Method,
} from "./driver.ts";
import { keepConnection, pooled } from "./pooled.ts";

export type MysqlConnection = {
  /** The same connection, with callbacks and streams. */
  readonly connection: object;
  query(options: object): Promise<readonly [readonly unknown[], unknown]>;
  release(): void;
  destroy(): void;
};

/** The flag SERVER_STATUS_IN_TRANS of the protocol's OK packet. */
const IN_TRANSACTION = 1;

export function mysql(pool: MysqlPool<MysqlConnection>): Driver<MysqlConnection> {
  const query = (
    text: string,
    connection = pool as unknown as MysqlConnection,
  ): Promise<readonly unknown[]> => rowsOf(text, connection);
  const adapter = pooled<MysqlConnection>({
    take: () => pool.getConnection(),
    giveBack: (connection, isBroken) => (isBroken ? connection.destroy() : connection.release()),
    query,
    begin: ({ isolationLevel, readOnly }) => [
      ...(isolationLevel === undefined ? [] : [`SET TRANSACTION ISOLATION LEVEL ${isolationLevel}`]),
      `START TRANSACTION${readOnly ? " READ ONLY" : ""}`,
    ],
    commit: (connection) => query("COMMIT", connection),
  });
  return { ...adapter, dialect: "mysql", confirmsCommit: true, guard, isOpenAfter };
}

async function rowsOf(sql: string, connection: MysqlConnection): Promise<readonly unknown[]> {
  return (await connection.query({ sql, rowsAsArray: false, nestTables: false, typeCast: true }))[0];
}

/** For each transaction that may have sent USE: a comment that names its current database. */
const databaseComments = new WeakMap<StatementGate, string>();

/**
 * A prepared statement stays bound to the database in which it was prepared, and mysql2 caches it by its text. So after USE, a comment
 * gives each database its own text. `send` receives the first argument for the driver's method.
 */
async function inDatabase(
  { connection, gate }: { readonly connection: MysqlConnection; readonly gate: StatementGate },
  name: string,
  query: unknown,
  send: (query: unknown) => unknown,
): Promise<unknown> {
  const sql = String(sqlOf(query));
  const comment = name === "query" ? undefined : databaseComments.get(gate);
  const withText = (text: string): unknown =>
    typeof query === "string" ? text : { ...(query as object), sql: text };
  const result = await send(comment === undefined ? query : withText(comment + sql));
  if (/\buse\b/i.test(sql)) {
    const [row] = await rowsOf("SELECT HEX(DATABASE()) AS name", connection);
    databaseComments.set(gate, `/* ${(row as { readonly name: string }).name} */ `);
  }
  return result;
}

function guard(connection: MysqlConnection, gate: StatementGate): MysqlConnection {
  const queued =
    (target: object, name: string): Method =>
    (...given) => {
      const args = gate.isIdle ? given : given.map(copyOf);
      if (target !== connection) return gate.run(() => invoke(target, name, args));
      const send = (query: unknown): unknown => invoke(target, name, [query, ...args.slice(1)]);
      return gate.run(() => inDatabase({ connection, gate }, name, args[0], send), sqlOf(args[0]));
    };
  const prepare = async (...args: unknown[]): Promise<object> => {
    const statement = (await queued(connection, "prepare")(...args)) as object;
    const close = (): unknown => invoke(statement, "close", []);
    return guarded(statement, gate, { execute: queued(statement, "execute"), close });
  };
  return guarded(connection, gate, {
    ...controlMethods(gate),
    query: queued(connection, "query"),
    execute: queued(connection, "execute"),
    prepare,
    get connection() {
      return guardCallbacks(connection, gate);
    },
  });
}

function guardCallbacks(promised: MysqlConnection, gate: StatementGate): object {
  const { connection } = promised;
  const statement =
    (name: string): Method =>
    (...args) => {
      const last = args.at(-1);
      const sql = sqlOf(args[0]);
      if (typeof last === "function") {
        const rest = args.slice(0, -1).map(copyOf);
        const send = (query: unknown): unknown =>
          withCallback((done) => invoke(connection, name, [query, ...rest.slice(1), done]));
        return reportTo(
          last as Method,
          gate.run(() => inDatabase({ connection: promised, gate }, name, rest[0], send), sql),
        );
      }
      // A stream has to be returned synchronously, so it cannot be queued.
      gate.requireAllowed(sql);
      gate.noteStream();
      return invoke(connection, name, args);
    };
  return guarded(connection, gate, {
    ...controlMethods(gate),
    query: statement("query"),
    execute: statement("execute"),
    promise: () => guard(promised, gate),
  });
}

function controlMethods(gate: StatementGate): object {
  return {
    beginTransaction: () => gate.requireAllowed("START TRANSACTION"),
    commit: () => gate.requireAllowed("COMMIT"),
    rollback: () => gate.requireAllowed("ROLLBACK"),
    reset: () => gate.requireAllowed("ROLLBACK"),
    changeUser: () => gate.requireAllowed("ROLLBACK"),
    release: keepConnection,
    [Reflect.get(Symbol, "asyncDispose") as symbol]: keepConnection,
  };
}

/** An error packet has no status, and which errors roll back depends on the server and its settings. So the server is asked. */
function isOpenAfter(outcome: StatementOutcome, connection: MysqlConnection): boolean | Promise<boolean> {
  if ("value" in outcome) {
    const [result] = [outcome.value].flat();
    if (![result].flat().some(isOutsideTransaction)) return true;
  }
  return rowsOf("DO 0", connection).then((packet) => !isOutsideTransaction(packet));
}

function isOutsideTransaction(packet: unknown): boolean {
  const status = (packet as { readonly serverStatus?: unknown } | undefined)?.serverStatus;
  return typeof status === "number" && (status & IN_TRANSACTION) === 0;
}

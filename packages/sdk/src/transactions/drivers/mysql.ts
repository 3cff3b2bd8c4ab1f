/** The driver for a `mysql2/promise` pool. */
import type { MysqlPool } from "../database.ts";
import type { StatementGuard, StatementOutcome } from "../statement-guard.ts";
import {
  deepCopy,
  type Driver,
  forwardToCallback,
  invokeMethod,
  noopRelease,
  type AnyFunction,
  pooledDriver,
  extractSqlText,
  promisifyCall,
  withOverrides,
} from "./driver.ts";
import { StatementCacheKeys } from "./mysql-statement-cache.ts";

export type MysqlConnection = {
  /** The underlying connection, which has the callback and stream API. */
  readonly connection: object;
  query(options: object): Promise<readonly [readonly unknown[], unknown]>;
  release(): void;
  destroy(): void;
};

/** The SERVER_STATUS_IN_TRANS flag in the protocol's OK packet. */
const IN_TRANSACTION = 1;

export function mysqlDriver(pool: MysqlPool<MysqlConnection>): Driver<MysqlConnection> {
  const adapter = pooledDriver<MysqlConnection>({
    take: () => pool.getConnection(),
    release: (connection, isBroken) => (isBroken ? connection.destroy() : connection.release()),
    query: (text, connection = pool as unknown as MysqlConnection) => queryRows(text, connection),
    begin: ({ isolationLevel, readOnly }) => [
      ...(isolationLevel === undefined ? [] : [`SET TRANSACTION ISOLATION LEVEL ${isolationLevel}`]),
      `START TRANSACTION${readOnly ? " READ ONLY" : ""}`,
    ],
    commit: (connection) => queryRows("COMMIT", connection),
  });
  return { ...adapter, dialect: "mysql", confirmsCommit: true, guard, isOpenAfter };
}

async function queryRows(sql: string, connection: MysqlConnection): Promise<readonly unknown[]> {
  return (await connection.query({ sql, rowsAsArray: false, nestTables: false, typeCast: true }))[0];
}

function guard(connection: MysqlConnection, gate: StatementGuard): MysqlConnection {
  const keys = new StatementCacheKeys(async () => {
    const [row] = await queryRows("SELECT HEX(DATABASE()) AS name", connection);
    return (row as { readonly name: string }).name;
  });
  return guardPromises(connection, gate, keys);
}

function guardPromises(
  connection: MysqlConnection,
  gate: StatementGuard,
  keys: StatementCacheKeys,
): MysqlConnection {
  const kept = (input: unknown[]): unknown[] => (gate.isIdle ? input : input.map(deepCopy));
  const queued =
    (name: string): AnyFunction =>
    (...input) => {
      const [query, ...rest] = kept(input);
      const send = (keyed: unknown): unknown => invokeMethod(connection, name, [keyed, ...rest]);
      return gate.run(() => keys.send(name, query, send, rest[0]), extractSqlText(query));
    };
  const prepare = async (...args: unknown[]): Promise<object> => {
    const sql = extractSqlText(args[0]);
    const statement = (await queued("prepare")(...args)) as object;
    const execute: AnyFunction = (...input) => {
      const values = kept(input);
      return gate.run(() => {
        keys.recordSend(sql);
        return invokeMethod(statement, "execute", values);
      });
    };
    return withOverrides(statement, gate, { execute, close: () => invokeMethod(statement, "close", []) });
  };
  return withOverrides(connection, gate, {
    ...controlMethods(gate),
    query: queued("query"),
    execute: queued("execute"),
    prepare,
    get connection() {
      return guardCallbacks(connection, gate, keys);
    },
  });
}

function guardCallbacks(promised: MysqlConnection, gate: StatementGuard, keys: StatementCacheKeys): object {
  const { connection } = promised;
  const statement =
    (name: string): AnyFunction =>
    (...args) => {
      const last = args.at(-1);
      const sql = extractSqlText(args[0]);
      if (typeof last === "function") {
        const rest = args.slice(0, -1).map(deepCopy);
        const send = (query: unknown): unknown =>
          promisifyCall((done) => invokeMethod(connection, name, [query, ...rest.slice(1), done]));
        return forwardToCallback(
          last as AnyFunction,
          gate.run(() => keys.send(name, rest[0], send, rest[1]), sql),
        );
      }
      // A stream has to be returned synchronously, so it cannot be queued.
      gate.requireAllowed(sql);
      gate.recordStream();
      return invokeMethod(connection, name, [keys.argumentFor(name, args[0], args[1]), ...args.slice(1)]);
    };
  return withOverrides(connection, gate, {
    ...controlMethods(gate),
    query: statement("query"),
    execute: statement("execute"),
    promise: () => guardPromises(promised, gate, keys),
  });
}

function controlMethods(gate: StatementGuard): object {
  return {
    beginTransaction: () => gate.requireAllowed("START TRANSACTION"),
    commit: () => gate.requireAllowed("COMMIT"),
    rollback: () => gate.requireAllowed("ROLLBACK"),
    reset: () => gate.requireAllowed("ROLLBACK"),
    changeUser: () => gate.requireAllowed("ROLLBACK"),
    release: noopRelease,
    [Reflect.get(Symbol, "asyncDispose") as symbol]: noopRelease,
  };
}

/**
 * Returns true if the transaction is still open. After an error this queries the server, because an error packet has no
 * status flags, and the server's settings determine which errors cause a rollback.
 */
function isOpenAfter(outcome: StatementOutcome, connection: MysqlConnection): boolean | Promise<boolean> {
  if ("value" in outcome) {
    const [result] = [outcome.value].flat();
    if (![result].flat().some(isOutsideTransaction)) return true;
  }
  return queryRows("DO 0", connection).then((packet) => !isOutsideTransaction(packet));
}

function isOutsideTransaction(packet: unknown): boolean {
  const status = (packet as { readonly serverStatus?: unknown } | undefined)?.serverStatus;
  return typeof status === "number" && (status & IN_TRANSACTION) === 0;
}

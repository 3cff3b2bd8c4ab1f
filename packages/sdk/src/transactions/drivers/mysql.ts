/** The driver for a `mysql2/promise` pool. */
import type { MysqlPool } from "../database.ts";
import type { SqlTxGuard, StatementOutcome } from "../statement-guard.ts";
import {
  deepCopy,
  type TxDriver,
  promiseToCallback,
  callMethodOf,
  noopConnectionRelease,
  type AnyFunction,
  pooledDbDriver,
  extractSqlText,
  promisifyCall,
  guardedDbHandle,
} from "./driver.ts";
import { MysqlCurrentDbTracker } from "./mysql-statement-cache.ts";

export type MysqlConnection = {
  /** The underlying connection, which has the callback and stream API. */
  readonly connection: object;
  query(options: object): Promise<readonly [readonly unknown[], unknown]>;
  release(): void;
  destroy(): void;
};

/** The SERVER_STATUS_IN_TRANS flag in the protocol's OK packet. */
const IN_TRANSACTION = 1;

export function mysqlDriver(pool: MysqlPool<MysqlConnection>): TxDriver<MysqlConnection> {
  const adapter = pooledDbDriver<MysqlConnection>({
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

function guard(connection: MysqlConnection, gate: SqlTxGuard): MysqlConnection {
  const keys = new MysqlCurrentDbTracker(async () => {
    const [row] = await queryRows("SELECT HEX(DATABASE()) AS name", connection);
    return (row as { readonly name: string }).name;
  });
  return guardPromises(connection, gate, keys);
}

function guardPromises(
  connection: MysqlConnection,
  gate: SqlTxGuard,
  keys: MysqlCurrentDbTracker,
): MysqlConnection {
  const kept = (input: unknown[]): unknown[] => (gate.isIdle ? input : input.map(deepCopy));
  const queued =
    (name: string): AnyFunction =>
    (...input) => {
      const [query, ...rest] = kept(input);
      const send = (keyed: unknown): unknown => callMethodOf(connection, name, [keyed, ...rest]);
      return gate.run(() => keys.send(name, query, send, rest[0]), extractSqlText(query));
    };
  const prepare = async (...args: unknown[]): Promise<object> => {
    const sql = extractSqlText(args[0]);
    const statement = (await queued("prepare")(...args)) as object;
    const execute: AnyFunction = (...input) => {
      const values = kept(input);
      return gate.run(() => {
        keys.recordSend(sql);
        return callMethodOf(statement, "execute", values);
      });
    };
    return guardedDbHandle(statement, gate, { execute, close: () => callMethodOf(statement, "close", []) });
  };
  return guardedDbHandle(connection, gate, {
    ...controlMethods(gate),
    query: queued("query"),
    execute: queued("execute"),
    prepare,
    get connection() {
      return guardCallbacks(connection, gate, keys);
    },
  });
}

function guardCallbacks(promised: MysqlConnection, gate: SqlTxGuard, keys: MysqlCurrentDbTracker): object {
  const { connection } = promised;
  const statement =
    (name: string): AnyFunction =>
    (...args) => {
      const last = args.at(-1);
      const sql = extractSqlText(args[0]);
      if (typeof last === "function") {
        const rest = args.slice(0, -1).map(deepCopy);
        const send = (query: unknown): unknown =>
          promisifyCall((done) => callMethodOf(connection, name, [query, ...rest.slice(1), done]));
        return promiseToCallback(
          last as AnyFunction,
          gate.run(() => keys.send(name, rest[0], send, rest[1]), sql),
        );
      }
      // A stream has to be returned synchronously, so it cannot be queued.
      gate.requireAllowed(sql);
      gate.recordStream();
      return callMethodOf(connection, name, [keys.argumentFor(name, args[0], args[1]), ...args.slice(1)]);
    };
  return guardedDbHandle(connection, gate, {
    ...controlMethods(gate),
    query: statement("query"),
    execute: statement("execute"),
    promise: () => guardPromises(promised, gate, keys),
  });
}

function controlMethods(gate: SqlTxGuard): object {
  return {
    beginTransaction: () => gate.requireAllowed("START TRANSACTION"),
    commit: () => gate.requireAllowed("COMMIT"),
    rollback: () => gate.requireAllowed("ROLLBACK"),
    reset: () => gate.requireAllowed("ROLLBACK"),
    changeUser: () => gate.requireAllowed("ROLLBACK"),
    release: noopConnectionRelease,
    [Reflect.get(Symbol, "asyncDispose") as symbol]: noopConnectionRelease,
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

/**
 * A Kysely dialect for MySQL and MariaDB. Like SQLite, it uses one connection and runs one statement or transaction at a
 * time.
 */

import {
  ForeignKeyConstraintNode,
  MysqlAdapter,
  MysqlIntrospector,
  MysqlQueryCompiler,
  type CompiledQuery,
  type CreateTableNode,
  type DatabaseConnection,
  type Dialect,
  type Driver,
  type QueryResult,
} from "kysely";

import { ReconnectingMysqlClient, type MysqlOptions, type SqlStatement } from "./connection.ts";

/** The health check interval. The checks detect an outage early and keep the session alive. */
const CHECK_MS = 2_000;

export function mysqlDialect(options: MysqlOptions): Dialect {
  const link = new ReconnectingMysqlClient(options);
  return {
    createAdapter: () => new LockedAdapter(),
    createDriver: () => new ConnectionDriver(link),
    createIntrospector: (db) => new MysqlIntrospector(db),
    createQueryCompiler: () => new TableCompiler(link),
  };
}

/**
 * Disables Kysely's migration lock, because `ReconnectingMysqlClient` already holds a lock on the whole database. Kysely's lock is also
 * unsuitable: it is lost on reconnect, and it is shared by all databases on the server.
 */
class LockedAdapter extends MysqlAdapter {
  override acquireMigrationLock(): Promise<void> {
    return Promise.resolve();
  }

  override releaseMigrationLock(): Promise<void> {
    return Promise.resolve();
  }
}

/** Creates tables with SQLite's semantics, regardless of the server's and the database's defaults. */
class TableCompiler extends MysqlQueryCompiler {
  readonly #link: ReconnectingMysqlClient;

  constructor(link: ReconnectingMysqlClient) {
    super();
    this.#link = link;
  }

  protected override visitCreateTable(node: CreateTableNode): void {
    // MySQL 8 parses an inline `references` on a column but ignores it.
    const keys = node.columns.flatMap(({ column, references }) =>
      references === undefined
        ? []
        : [
            {
              ...ForeignKeyConstraintNode.create([column], references.table, references.columns),
              references,
            },
          ],
    );
    const columns = node.columns.map((definition) => {
      const { references: _, ...column } = definition;
      return column;
    });
    super.visitCreateTable({ ...node, columns, constraints: [...(node.constraints ?? []), ...keys] });
    // These collations compare bytes. "utf8mb4_bin" would ignore trailing spaces. The server version is known here, because
    // the migrator has already queried the tables.
    const collation = this.#link.version.includes("MariaDB") ? "utf8mb4_nopad_bin" : "utf8mb4_0900_bin";
    this.append(` engine = InnoDB row_format = dynamic character set utf8mb4 collate ${collation}`);
  }
}

class ConnectionDriver implements Driver, DatabaseConnection {
  readonly #link: ReconnectingMysqlClient;
  /** Resolves when the last caller in the queue releases the connection. */
  #lock: Promise<void> = Promise.resolve();
  #giveBack: () => void = () => undefined;
  #users = 0;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(link: ReconnectingMysqlClient) {
    this.#link = link;
  }

  async init(): Promise<void> {
    await this.#link.check();
    this.#timer = setInterval(() => void this.#check(), CHECK_MS).unref();
  }

  async acquireConnection(): Promise<DatabaseConnection> {
    const before = this.#lock;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#lock = promise;
    this.#users += 1;
    await before;
    this.#giveBack = resolve;
    return this;
  }

  releaseConnection(): Promise<void> {
    this.#users -= 1;
    this.#giveBack();
    return Promise.resolve();
  }

  beginTransaction(): Promise<void> {
    return Promise.resolve(this.#link.begin());
  }

  commitTransaction(): Promise<void> {
    return this.#link.commit();
  }

  rollbackTransaction(): Promise<void> {
    return this.#link.rollBack();
  }

  async executeQuery<Result>({ sql: text, parameters: values }: CompiledQuery): Promise<QueryResult<Result>> {
    const { rows, affected } = await this.#link.execute({ text, values, kind: statementKind(text) });
    return {
      rows: rows as Result[],
      ...(affected === undefined ? {} : { numAffectedRows: BigInt(affected) }),
    };
  }

  streamQuery(): never {
    throw new Error("Streaming is not supported, because a stream cannot resume after a reconnect.");
  }

  destroy(): Promise<void> {
    clearInterval(this.#timer);
    return this.#link.close();
  }

  async #check(): Promise<void> {
    if (this.#users > 0) return;
    await this.acquireConnection();
    // Ignore errors. If the link is configured to fail instead of retrying, the next statement reports the error.
    await this.#link.check().catch(() => undefined);
    await this.releaseConnection();
  }
}

function statementKind(text: string): SqlStatement["kind"] {
  if (/^\s*(select|show)\b/i.test(text)) return "read";
  return /^\s*(create|alter|drop)\b/i.test(text) ? "schema" : "write";
}

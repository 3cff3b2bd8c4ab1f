/** MySQL and MariaDB in the form that Kysely expects, behaving as SQLite does: one connection, so one statement or change at a time. */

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

import { Link, type LinkOptions, type Statement } from "./link.ts";

/** So an outage is known before anybody asks, and the server keeps the session, ms. */
const CHECK_MS = 2_000;

export function mysqlDialect(options: LinkOptions): Dialect {
  const link = new Link(options);
  return {
    createAdapter: () => new LockedAdapter(),
    createDriver: () => new LinkDriver(link),
    createIntrospector: (db) => new MysqlIntrospector(db),
    createQueryCompiler: () => new TableCompiler(link),
  };
}

/** The link has a lock on the whole database. Kysely's would be lost with a connection, and hold up all databases of the server. */
class LockedAdapter extends MysqlAdapter {
  override acquireMigrationLock(): Promise<void> {
    return Promise.resolve();
  }

  override releaseMigrationLock(): Promise<void> {
    return Promise.resolve();
  }
}

/** Makes tables mean what they mean in SQLite, whatever the defaults of server and database are. */
class TableCompiler extends MysqlQueryCompiler {
  readonly #link: Link;

  constructor(link: Link) {
    super();
    this.#link = link;
  }

  protected override visitCreateTable(node: CreateTableNode): void {
    // MySQL 8 reads a `references` behind a column, and ignores it.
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
    // These compare bytes. To "utf8mb4_bin", names are the same that differ in spaces at their end. The migrator has asked the server
    // for its tables by now, so its version is known.
    const collation = this.#link.version.includes("MariaDB") ? "utf8mb4_nopad_bin" : "utf8mb4_0900_bin";
    this.append(` engine = InnoDB row_format = dynamic character set utf8mb4 collate ${collation}`);
  }
}

class LinkDriver implements Driver, DatabaseConnection {
  readonly #link: Link;
  /** Resolves when the last one who has asked for the connection gives it back. */
  #turn: Promise<void> = Promise.resolve();
  #giveBack: () => void = () => undefined;
  #users = 0;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(link: Link) {
    this.#link = link;
  }

  async init(): Promise<void> {
    await this.#link.check();
    this.#timer = setInterval(() => void this.#check(), CHECK_MS).unref();
  }

  async acquireConnection(): Promise<DatabaseConnection> {
    const before = this.#turn;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#turn = promise;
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
    const { rows, affected } = await this.#link.execute({ text, values, kind: kindOf(text) });
    return {
      rows: rows as Result[],
      ...(affected === undefined ? {} : { numAffectedRows: BigInt(affected) }),
    };
  }

  streamQuery(): never {
    throw new Error("Rows are not streamed: a stream could not go on with another connection.");
  }

  destroy(): Promise<void> {
    clearInterval(this.#timer);
    return this.#link.close();
  }

  async #check(): Promise<void> {
    if (this.#users > 0) return;
    await this.acquireConnection();
    // A link that does not wait tells the next statement.
    await this.#link.check().catch(() => undefined);
    await this.releaseConnection();
  }
}

function kindOf(text: string): Statement["kind"] {
  if (/^\s*(select|show)\b/i.test(text)) return "read";
  return /^\s*(create|alter|drop)\b/i.test(text) ? "schema" : "write";
}

/**
 * Measures what `backup.restoreWindow` adds to a transaction on PostgreSQL and MariaDB. It needs Linux.
 * Usage: node bench/src/restore-window/main.ts [TRANSACTIONS] [ROUNDS]
 */
import { readFileSync } from "node:fs";
import { loadavg } from "node:os";

import { service, transaction, type Database } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { PostgresServer, TemporaryDirectory } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import mysql from "mysql2/promise";
import pg from "pg";

const [TRANSACTIONS = 1_000, ROUNDS = 3] = process.argv.slice(2).map(Number);
const WARM_UP = Math.ceil(TRANSACTIONS / 4);
const MS_PER_CLOCK_TICK = 10;
const INPUT = {
  order: "order-2027-000017",
  customer: "customer-4711",
  cents: 1_999,
  currency: "EUR",
  note: "monthly",
};

type Row = Record<string, unknown>;
type Connection = { query(statement: string | { sql: string }, ...rest: unknown[]): unknown };
type Pool = {
  readonly dialect: "postgres" | "mysql";
  readonly db: Database & { end(): Promise<void> };
  readonly run: (text: string) => Promise<Row[]>;
};

/** `onStatement` receives the text of every statement on the pool's connections. */
function openPool(url: string, onStatement: (text: string) => void): Pool {
  const watch = (opened: object): void => {
    const connection = opened as Connection;
    const query = connection.query.bind(connection);
    connection.query = (statement, ...rest) => {
      onStatement(typeof statement === "string" ? statement : statement.sql);
      return query(statement, ...rest);
    };
  };
  if (url.startsWith("mysql:")) {
    const db = mysql.createPool(url);
    db.pool.on("connection", watch);
    return { dialect: "mysql", db, run: async (text) => (await db.query(text))[0] as Row[] };
  }
  const db = new pg.Pool({ connectionString: url }).on("connect", watch);
  return { dialect: "postgres", db, run: async (text) => (await db.query<Row>(text)).rows };
}

/** Returns the CPU time of each process of the database server, in milliseconds. */
async function databaseCpu({ dialect, run }: Pool): Promise<Map<number, number>> {
  const pids =
    dialect === "postgres"
      ? (await run("SELECT pid FROM pg_stat_activity")).map(({ pid }) => Number(pid))
      : (await run("SELECT @@pid_file AS file")).map(({ file }) =>
          Number(readFileSync(String(file), "utf8")),
        );
  return new Map(pids.map((pid) => [pid, cpuMsOf(pid)]));
}

function cpuMsOf(pid: number): number {
  try {
    const [user, system] = (readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1] ?? "")
      .split(" ")
      .slice(11);
    return (Number(user) + Number(system)) * MS_PER_CLOCK_TICK;
  } catch {
    // A short-lived worker has exited.
    return 0;
  }
}

/** Includes the indexes. */
async function historyBytes({ dialect, run }: Pool): Promise<number> {
  await run(dialect === "postgres" ? "ANALYZE holdfast_history" : "ANALYZE TABLE holdfast_history");
  const [row] = await run(
    dialect === "postgres"
      ? "SELECT pg_total_relation_size('holdfast_history') AS bytes"
      : "SELECT data_length + index_length AS bytes FROM information_schema.tables WHERE table_schema = database() AND table_name = 'holdfast_history'",
  );
  return Number(row?.["bytes"]);
}

/** Runs invocations one at a time, each with one step and one transaction. Returns the costs per transaction. */
async function measure(url: string, restoreWindowMs: number): Promise<Record<string, number>> {
  await using stack = new AsyncDisposableStack();
  let [statements, sqlBytes] = [0, 0];
  const pool = openPool(url, (text) => {
    statements += 1;
    sqlBytes += Buffer.byteLength(text);
  });
  const db = stack.adopt(pool.db, (opened) => opened.end());
  await pool.run("CREATE TABLE ledger (cents int)");
  const shop = service("shop", {
    async pay(ctx, { cents }: typeof INPUT) {
      await ctx.run("charge", () => ({ charge: "ch_3MmlLrLkdIwHu7ix0snN0B15", status: "paid" }));
      return await transaction(ctx, db, "book", async (tx) => {
        await (tx as { query(text: string): Promise<unknown> }).query(`INSERT INTO ledger VALUES (${cents})`);
        return { balance: cents };
      });
    },
  });
  const dir = stack.use(new TemporaryDirectory()).path;
  const engine = stack.use(await Holdfast.open({ dir, services: [shop], settings: { restoreWindowMs } }));
  const pay = async (count: number): Promise<void> => {
    for (let index = 0; index < count; index++) await engine.call(shop.pay, INPUT);
  };
  await pay(WARM_UP);
  [statements, sqlBytes] = [0, 0];
  const [before, started] = [await databaseCpu(pool), process.cpuUsage()];
  await pay(TRANSACTIONS);
  const { user, system } = process.cpuUsage(started);
  const spent = Array.from(await databaseCpu(pool), ([pid, ms]) => Math.max(0, ms - (before.get(pid) ?? 0)));
  return {
    statements: statements / TRANSACTIONS,
    "SQL bytes": sqlBytes / TRANSACTIONS,
    "stored bytes": restoreWindowMs === 0 ? 0 : (await historyBytes(pool)) / (WARM_UP + TRANSACTIONS),
    "engine and SDK CPU ms": (user + system) / 1_000 / TRANSACTIONS,
    "database CPU ms": spent.reduce((sum, ms) => sum + ms, 0) / TRANSACTIONS,
  };
}

async function compare(database: string, create: (name: string) => Promise<string>): Promise<void> {
  // The order alternates, so that warming up and changes in load affect both cases.
  for (let round = 0; round < ROUNDS; round++)
    for (const hasWindow of round % 2 === 0 ? [false, true] : [true, false]) {
      const costs = await measure(await create(`shop_${round}_${hasWindow}`), hasWindow ? 8 * 86_400_000 : 0);
      const rounded = Object.entries(costs).map(([name, value]) => [name, Number(value.toFixed(2))] as const);
      console.log(
        JSON.stringify({ database, hasWindow, ...Object.fromEntries(rounded), load: loadavg()[0] }),
      );
    }
}

await using servers = new AsyncDisposableStack();
const postgres = servers.adopt(await PostgresServer.start({}), (server) => server.stop());
await compare("PostgreSQL", (name) => {
  postgres.query(`CREATE DATABASE ${name}`);
  return Promise.resolve(`postgres://postgres@${postgres.host}:${postgres.port}/${name}`);
});
const folder = servers.use(new TemporaryDirectory());
const mariadb = servers.adopt(await MariadbServer.start(folder.path, []), (server) => server.kill());
await compare("MariaDB", () => mariadb.createDatabase("benchmark"));

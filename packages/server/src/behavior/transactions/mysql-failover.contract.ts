/**
 * Kills the primary of a semi-synchronous pair while transactions and the outbox commit, and promotes the replica. The users have
 * only the documented privileges. MySQL's users log in with caching_sha2_password, whose cache is empty on each new primary.
 */
import assert from "node:assert/strict";
import { it } from "node:test";

import {
  byDepth,
  type Child,
  EngineProcess,
  freePort,
  Gate,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";
import { lacksMysql, MysqlPair, type MysqlFlavor } from "@holdfast/testkit/mysql-pair";
import { PrimaryProxy } from "@holdfast/testkit/primary-proxy";

import { createDocumentedSchema } from "./testing/documented-schema.ts";
import { PASSWORD } from "./testing/user-databases.ts";

const ORDERS = 4;
const FLAVORS = byDepth<readonly MysqlFlavor[]>({ sample: ["MariaDB"], full: ["MariaDB", "MySQL"] });
/** The primary must never fall back to asynchronous replication. */
const FALLBACK_MS = 3_600_000;

/**
 * Starts a program that prints "listening", and serves `ledger/book`. That handler inserts its input and a random number into
 * `bookings` in one transaction, which returns the number. A second transaction inserts the input and that result into `receipts`.
 */
type StartLedger = (databaseUrl: string, port: number) => Child | Promise<Child>;

/** The points at which the primary dies. `reach` runs while the commits are held, and `send` releases them. */
const FAULTS = [
  { name: "before the commits arrive", executions: 2, reach: async () => {} },
  {
    name: "before the replica receives the commits",
    executions: 2,
    async reach(pair: MysqlPair, send: () => void) {
      await pair.replica.query("STOP REPLICA IO_THREAD");
      send();
      await until(async () => Number(await pair.status("wait_sessions")) > 0);
    },
  },
  {
    name: "after the replica has received the commits, but before any response",
    executions: 1,
    async reach(pair: MysqlPair, send: () => void) {
      send();
      await until(async () => (await rowsOf(pair.replica, "bookings")).length === ORDERS);
    },
  },
];

export function mysqlFailoverContract(language: string, startLedger: StartLedger, skip?: string): void {
  for (const flavor of FLAVORS)
    it(
      `${language} commits once in a failover of ${flavor}`,
      { skip: skip ?? lacksMysql(flavor) },
      async (t) => {
        await using pair = await startPair(flavor);
        await using proxy = await PrimaryProxy.start(pair);
        const urlOf = (user: string) => `mysql://${user}:${PASSWORD}@${proxy.address}/holdfast`;
        const port = await freePort();
        await using handlers = await startLedger(urlOf("app"), port);
        await handlers.says(/listening/);
        using data = new TemporaryDirectory();
        const settings = {
          "outbox.url": urlOf("outbox"),
          "retry.maxInterval": "1s",
          "retry.maxAttempts": 1_000,
        };
        await using engine = await EngineProcess.start({ data: data.path, settings });
        await engine.register(`http://127.0.0.1:${port}`);

        for (const fault of FAULTS) {
          await t.test(`the primary dies ${fault.name}`, () => assertCommitsOnce(pair, proxy, engine, fault));
          for (const table of ["bookings", "receipts"])
            await pair.primary.query(`DELETE FROM holdfast.${table}`);
        }
      },
    );
}

async function startPair(flavor: MysqlFlavor): Promise<MysqlPair> {
  const pair = await MysqlPair.start(flavor, { fallbackMs: FALLBACK_MS });
  const administer = (sql: string) => pair.primary.query(sql);
  await createDocumentedSchema(administer, "holdfast");
  for (const table of ["bookings", "receipts"]) {
    await administer(`CREATE TABLE holdfast.${table} (number int, execution int)`);
    await administer(`GRANT INSERT ON holdfast.${table} TO app@'%'`);
  }
  if (flavor === "MySQL")
    assert.deepEqual(await administer("SELECT DISTINCT plugin FROM mysql.user WHERE host = '%'"), [
      { plugin: "caching_sha2_password" },
    ]);
  return pair;
}

async function assertCommitsOnce(pair: MysqlPair, proxy: PrimaryProxy, engine: EngineProcess, fault) {
  const [commits, deletions] = [new Gate(), new Gate()];
  let isHolding = true;
  let bookingCommits = 0;
  proxy.intercept = (packet, previous) => {
    const isBooking = packet.includes("COMMIT") && previous.includes("INSERT INTO bookings");
    if (isBooking) bookingCommits += 1;
    if (!isHolding) return undefined;
    if (isBooking) return commits.pass();
    // The outbox deletes a row after it has started the invocation, so the new primary may still have that row.
    return /DELETE .*holdfast_outbox/.test(packet) ? deletions.pass() : undefined;
  };
  const numbers = Array.from({ length: ORDERS }, (_, number) => number);
  const values = numbers.map((number) => `('ledger/book', '${number}')`);
  await pair.primary.query(`INSERT INTO holdfast.holdfast_outbox (handler, input) VALUES ${values.join()}`);
  await until(
    () => commits.arrivals === ORDERS && deletions.arrivals > 0,
    () => `the commits\n${engine.output}`,
  );

  await fault.reach(pair, () => [commits, deletions].forEach((gate) => gate.open()));
  await pair.primary.kill();
  isHolding = false;
  await pair.promote();
  await pair.rebuildReplica();

  const isEmpty = async (table: string) => (await rowsOf(pair.primary, table)).length === 0;
  await until(() => isEmpty("holdfast_outbox"), "an empty outbox", { pauseMs: 100 });
  await until(
    () => isIdle(engine),
    () => `the invocations\n${engine.output}`,
    { pauseMs: 100 },
  );
  const bookings = await rowsOf(pair.primary, "bookings");
  assert.deepEqual(
    bookings.map(({ number }) => number),
    numbers,
  );
  assert.deepEqual(await rowsOf(pair.primary, "receipts"), bookings);
  assert.equal(bookingCommits, ORDERS * fault.executions);
  await until(() => isEmpty("holdfast_transactions WHERE result IS NOT NULL"), "the deletion of the tickets");
}

async function isIdle({ adminUrl }: EngineProcess): Promise<boolean> {
  const { items } = await (await fetch(`${adminUrl}/invocations`)).json();
  return items.every(({ status }) => status === "completed");
}

async function rowsOf(server: MysqlPair["primary"], table: string) {
  return (await server.query(`SELECT * FROM holdfast.${table} ORDER BY 1`)) as { number: number }[];
}

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { SlipwayDb, openSqliteDialect } from "../../database/database.ts";
import { parseRunPlan } from "../../model/run-plan.ts";
import { pruneDeployments } from "../../operations/retention.ts";
import { BlobTreeStore } from "../../storage/blob-tree-store.ts";
import { unpackGolden } from "./testing/golden.ts";
import { upgradeLegacyDataDir } from "./upgrade.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const OLD_STORE_FORMAT = 3;
/** Just before the first deployment in the golden data. Retention depends on its age, so the tests ignore the real date. */
const WRITTEN_AT = Date.parse("2026-12-20T19:25:00Z");

class OldData implements AsyncDisposable {
  readonly directory: string;
  readonly database: SlipwayDb;
  readonly store: BlobTreeStore;
  now = WRITTEN_AT + HOUR_MS;
  readonly clock = { now: () => this.now, sleep: () => Promise.reject(new Error("Nothing sleeps here.")) };

  private constructor(directory: string, database: SlipwayDb, store: BlobTreeStore) {
    this.directory = directory;
    this.database = database;
    this.store = store;
  }

  static async open(directory: string, change: (directory: string) => void = () => undefined) {
    await unpackGolden(directory);
    change(directory);
    const database = await SlipwayDb.open(openSqliteDialect(join(directory, "slipway.db")));
    return new OldData(directory, database, await BlobTreeStore.open(join(directory, "store"), database));
  }

  upgrade(database = this.database): Promise<string | undefined> {
    const { directory: dataDirectory, store, clock } = this;
    return upgradeLegacyDataDir({
      dataDirectory,
      store,
      clock,
      database,
      regions: [{ name: "fra" }, { name: "iad" }],
    });
  }

  /** Applies the retention rules at the given time, and returns the remaining deployments. */
  async pruneAt(now: number): Promise<readonly string[]> {
    this.now = now;
    const workspace = { remove: () => Promise.resolve(), removeFiles: () => Promise.resolve() };
    const { database, store, clock } = this;
    await pruneDeployments({ database, store, clock, workspace });
    return this.deployments();
  }

  /** Returns a summary of each deployment, such as "shop #1 stopped". */
  async deployments(): Promise<readonly string[]> {
    const rows = await this.database.read
      .selectFrom("deployment")
      .innerJoin("environment", "environment.id", "deployment.environmentId")
      .select(["deployment.id", "environment.label", "number", "status", "liveId"])
      .orderBy("environment.label")
      .orderBy("number")
      .execute();
    return rows.map(
      ({ id, label, number, status, liveId }) =>
        `${label} #${number} ${status}${id === liveId ? ", live" : ""}`,
    );
  }

  environment(label: string) {
    return this.database.read
      .selectFrom("environment")
      .innerJoin("project", "project.id", "environment.projectId")
      .selectAll("environment")
      .select(["project.name as project", "project.origins"])
      .where("label", "=", label)
      .executeTakeFirstOrThrow();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.database.close();
  }
}

const EVERYTHING = [
  "blog #1 ready, live",
  "blog #2 stopped",
  "broken #1 failed",
  "late #1 awaiting_upload",
  "shop #1 stopped",
  "shop #2 ready, live",
  "slow #1 queued",
  "twin #1 stopped",
  "twin #2 ready, live",
];

test("every application becomes a project with its deployment numbers, history and live version", async (t) => {
  await using data = await OldData.open(temporaryDirectory(t));
  assert.match((await data.upgrade()) ?? "", /applications: 6, deployments: 9/);
  assert.deepEqual(await data.deployments(), EVERYTHING);

  const blog = await data.environment("blog");
  assert.deepEqual([blog.project, blog.latestNumber, blog.heldUpTo], ["blog", 2, 2]);
  const switches = await data.database.read
    .selectFrom("activation")
    .selectAll()
    .where("environmentId", "=", blog.id)
    .orderBy("routeVersion")
    .execute();
  assert.deepEqual(
    switches.map(({ kind }) => kind),
    ["deploy", "deploy", "rollback"],
  );

  const { plan, liveAt } = await data.database.read
    .selectFrom("deployment")
    .select(["plan", "liveAt"])
    .where("id", "=", blog.liveId)
    .executeTakeFirstOrThrow();
  assert.equal(parseRunPlan(plan)?.start, "node server.js");
  assert.equal(liveAt, switches.at(-1)?.at);

  const broken = await data.database.read
    .selectFrom("deployment")
    .select(["failureCode", "failureMessage"])
    .where("status", "=", "failed")
    .executeTakeFirst();
  assert.deepEqual(broken, {
    failureCode: "build_command_failed",
    failureMessage: "npm run build ended with exit code 3.",
  });
});

test("if two applications share a name, the project belongs to the directory that was live", async (t) => {
  await using data = await OldData.open(temporaryDirectory(t));
  await data.upgrade();
  const { origins } = await data.environment("twin");
  assert.match(origins, /^\["[^"]*\/b\/twin"\]$/);
});

const NOT_SCHEDULED = EVERYTHING.filter((line) => !/stopped|failed/.test(line));

test("scheduled removals happen on time", async (t) => {
  await using data = await OldData.open(temporaryDirectory(t));
  await data.upgrade();
  assert.deepEqual(await data.pruneAt(WRITTEN_AT + 3 * DAY_MS), EVERYTHING);
  assert.deepEqual(await data.pruneAt(WRITTEN_AT + 3 * DAY_MS + 60_000), NOT_SCHEDULED);
});

for (const days of [7, 365])
  test(`overdue removals of ${days}-day-old deployments wait for one hour after the upgrade`, async (t) => {
    await using data = await OldData.open(temporaryDirectory(t));
    const upgradedAt = WRITTEN_AT + days * DAY_MS;
    data.now = upgradedAt;
    await data.upgrade();
    assert.deepEqual(await data.pruneAt(upgradedAt + HOUR_MS - 1), EVERYTHING);
    assert.deepEqual(await data.pruneAt(upgradedAt + HOUR_MS), NOT_SCHEDULED);
  });

test("an interrupted upgrade starts over, and a completed one is not repeated", async (t) => {
  await using data = await OldData.open(temporaryDirectory(t));
  const broken = Object.create(data.database, {
    change: { value: () => Promise.reject(new Error("The disk is full.")) },
  }) as SlipwayDb;
  await assert.rejects(data.upgrade(broken), /disk is full/);
  // The old version rejects a store with this format.
  const store = new DatabaseSync(join(data.directory, "engine/checkpoint.db"));
  assert.ok(Number(store.prepare("PRAGMA user_version").get()?.["user_version"]) > OLD_STORE_FORMAT);
  store.close();

  assert.notEqual(await data.upgrade(), undefined);
  assert.deepEqual(await data.deployments(), EVERYTHING);
  assert.equal(await data.upgrade(), undefined);
  assert.deepEqual(await data.deployments(), EVERYTHING);
});

test("damaged or missing ledgers and logs do not affect which deployments are live", async (t) => {
  await using data = await OldData.open(temporaryDirectory(t), (directory) => {
    const [shop, blog] = ["shop", "blog"].map((app) =>
      readFileSync(join(directory, "engine/log", "0000000000000001-00000001.segment"), "latin1")
        .match(new RegExp(`${app}-[0-9a-f]{8}`))
        ?.at(0),
    );
    rmSync(join(directory, "deployments", shop ?? ""), { recursive: true });
    appendFileSync(join(directory, "deployments", blog ?? "", "ledger.jsonl"), 'null\n{"at":17');
  });
  await data.upgrade();
  assert.deepEqual(await data.deployments(), EVERYTHING);
  const plans = await data.database.read
    .selectFrom("deployment")
    .select("plan")
    .where("status", "in", ["ready", "stopped"])
    .execute();
  assert.ok(plans.every(({ plan }) => parseRunPlan(plan)?.start === "node server.js"));
});

test("a directory without old data is left alone", async (t) => {
  const directory = temporaryDirectory(t);
  await using data = await OldData.open(directory, () =>
    rmSync(join(directory, "engine"), { recursive: true }),
  );
  assert.equal(await data.upgrade(), undefined);
  assert.deepEqual(await data.deployments(), []);
});

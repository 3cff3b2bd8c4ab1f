/**
 * `fixtures/data-format-N` holds a data directory written by the first version that used store format N: a checkpoint,
 * followed by a log that was not closed. Every later version must read these directories and resume their work. The `-busy`
 * directories contain invocations that are sleeping, invocations that are queued, and journals that were stored in several
 * parts.
 *
 * `UPDATE=1` creates the fixtures for the current format if they are missing. The committed fixtures are authoritative, even
 * if the current code would produce something different.
 */

import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { before, test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";

import { defaultApplySettings, Tables } from "@holdfast/engine";
import { STORE_VERSION } from "@holdfast/engine/versions";
import { object, service, workflow, type Servable } from "@holdfast/sdk";
import { Holdfast, LocalClient, Engine } from "@holdfast/server";
import { systemClock, createInProcessEndpoints } from "@holdfast/server/internals";
import { IS_UPDATING, TemporaryDirectory, until } from "@holdfast/testkit";
import { z } from "zod";

import { openDataDirectory } from "./data-directory.ts";
import { inspectDataDirectory } from "./doctor.ts";
import { storeRowReader, StoreCorruptError } from "./store/checkpoint-store.ts";

/** Every format that was ever written. */
const FORMATS = [3, 4, 5, 6, 7, 8, 9, 10, 11];
const SEGMENT_BYTES = 16 * 1024;

// Do not change these handlers. Their commands are recorded in the fixtures.
const greeter = service("greeter", {
  greet: async (ctx, name: string) => {
    const greeting = await ctx.run("greeting", () => `hello ${name}`);
    return `${greeting}!`;
  },
});
const counter = object("counter", {
  add: async (ctx, by: number) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + by;
    ctx.state.set("total", total);
    return total;
  },
});
const approval = workflow(
  "approval",
  {
    input: z.object({ what: z.string() }),
    promises: { decision: z.object({ ok: z.boolean(), at: z.date() }) },
  },
  async (ctx, input) => {
    const prepared = await ctx.run("prepare", () => ({ what: input.what, parts: new Set(["a", "b"]) }));
    const decision = await ctx.promise("decision");
    return { ...prepared, decision };
  },
);
const napper = service(
  "napper",
  { inactivityTimeout: 0 },
  {
    nap: async (ctx) => {
      await ctx.sleep("2s");
      return "rested";
    },
  },
);
const gate = object(
  "gate",
  { inactivityTimeout: 0 },
  {
    pass: async (ctx, who: string) => {
      const came = await ctx.run("come", () => `${who} came`);
      await ctx.sleep("100ms");
      const word = await ctx.signal<string>("word");
      const passed = [...((await ctx.state.get<string[]>("passed")) ?? []), who];
      ctx.state.set("passed", passed);
      return { came, word, passed };
    },
  },
);
const speaker = service("speaker", {
  say: async (ctx, { to, word }: { to: string; word: string }) => ctx.sendSignal(to, "word", word),
});
const services: readonly Servable[] = [greeter, counter, approval, napper, gate, speaker];

function fixture(name: string): string {
  return fileURLToPath(new URL(`fixtures/data-format-${name}`, import.meta.url));
}

async function withEngine(
  path: string,
  work: (engine: Engine, client: LocalClient) => Promise<void>,
  settings = defaultApplySettings,
): Promise<void> {
  const directory = await openDataDirectory(path, { segmentBytes: SEGMENT_BYTES });
  const engine = await Engine.open({
    clock: systemClock,
    log: directory.log,
    store: directory.store,
    settings,
    endpoints: createInProcessEndpoints(services),
    onFailed: (reason) => {
      throw reason;
    },
    onWarning: console.warn,
  });
  await work(engine, new LocalClient(engine));
  engine.abandon();
  await directory.close();
}

async function makeFixture(path: string): Promise<void> {
  await withEngine(path, async (engine, client) => {
    await client.call(greeter.greet, "Ada", { idempotencyKey: "first" });
    await client.call(counter.add, "visits", 3);
    await client.send(approval, "contract", { what: "contract" });
    await client.send(greeter.greet, "later", { delay: "3650d" });
    await engine.checkpoint();
  });
  await withEngine(path, async (_engine, client) => {
    await client.call(counter.add, "visits", 4);
    await client.call(greeter.greet, "Grace");
  });
}

async function makeBusyFixture(path: string): Promise<void> {
  await withEngine(path, async (engine, client) => {
    const statuses = (): string => [...engine.tables.invocations.all()].map(([, row]) => row.status).join();
    await client.send(gate.pass, "north", "Ada");
    await client.send(gate.pass, "north", "Grace");
    await until(() => statuses().includes("suspended"));
    await engine.checkpoint();
    // Ada's invocation has finished sleeping and is waiting for the word.
    await until(() =>
      [...engine.tables.invocations.all()].some(
        ([, row]) => row.status === "suspended" && row.journalLength >= 5,
      ),
    );
    await engine.checkpoint();
    await client.send(napper.nap);
    await until(() => statuses().split("suspended").length === 3);
    await engine.checkpoint();
  });
  await withEngine(path, async (_engine, client) => {
    await client.send(gate.pass, "north", "Edsger");
  });
}

before(async () => {
  if (!IS_UPDATING) return;
  for (const [name, make] of [
    [`${STORE_VERSION}`, makeFixture],
    [`${STORE_VERSION}-busy`, makeBusyFixture],
  ] as const) {
    if (existsSync(fixture(name))) continue;
    await make(fixture(name));
    const leftovers = ["lock.db", "lock.json", "checkpoint.db-shm", "checkpoint.db-wal", "running"];
    for (const leftover of leftovers) rmSync(join(fixture(name), leftover), { force: true });
  }
});

function filesIn(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => !name.startsWith("lock."));
}

function copyOfFixture(t: TestContext, name: number | string): string {
  const directory = new TemporaryDirectory().path;
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  cpSync(fixture(String(name)), directory, { recursive: true });
  return directory;
}

for (const format of FORMATS) {
  test(`doctor finds all data and no problems in a format ${format} directory`, async (t) => {
    const directory = copyOfFixture(t, format);
    const { problems, tables, store, log } = await inspectDataDirectory(directory);
    assert.deepEqual([store.format, store.isOlder], [format, format < STORE_VERSION]);
    assert.deepEqual(filesIn(directory), filesIn(fixture(String(format))));
    assert.deepEqual(problems, []);
    assert.deepEqual(tables?.byStatus, { completed: 4, running: 1, scheduled: 1 });
    assert.ok((log?.lastPosition ?? 0) > store.appliedPosition, "there is a log behind the checkpoint");
  });

  test(`an engine resumes the work in a format ${format} directory`, async (t) => {
    const engine = await Holdfast.open({ dir: copyOfFixture(t, format), services });
    try {
      assert.equal(await engine.call(counter.add, "visits", 5), 12);
      const at = new Date("2026-01-02T03:04:05Z");
      assert.equal(await engine.promise(approval, "contract", "decision").resolve({ ok: true, at }), true);
      const [running] = [...engine.engine.tables.invocations.all()].filter(
        ([, row]) => row.target.service === "approval",
      );
      assert.deepEqual(await engine.handle(running?.[0] ?? "").attach(), {
        what: "contract",
        parts: new Set(["a", "b"]),
        decision: { ok: true, at },
      });
    } finally {
      await engine.close();
    }
  });

  test(`an engine resumes the sleeping and queued invocations in a format ${format} directory`, async (t) => {
    const directory = copyOfFixture(t, `${format}-busy`);
    const { problems, tables } = await inspectDataDirectory(directory);
    assert.deepEqual([problems, tables?.byStatus], [[], { queued: 2, suspended: 2 }]);
    const engine = await Holdfast.open({ dir: directory, services, onWarning: () => undefined });
    try {
      const rows = [...engine.engine.tables.invocations.all()].map(([, row]) => row);
      const idOf = (handler: string, text = ""): string =>
        rows.find(
          (row) =>
            row.target.handler === handler &&
            Buffer.from(engine.engine.tables.journal(row)[0]?.body ?? []).includes(text),
        )?.id ?? assert.fail(handler);
      assert.equal(await engine.handle(idOf("nap")).attach(), "rested");
      assert.ok((rows.find(({ id }) => id === idOf("pass", "Ada"))?.chunks.length ?? 0) > 1);
      const passed: string[] = [];
      for (const who of ["Ada", "Grace", "Edsger"]) {
        passed.push(who);
        const id = idOf("pass", who);
        await engine.call(speaker.say, { to: id, word: "friend" });
        assert.deepEqual(await engine.handle(id).attach(), { came: `${who} came`, word: "friend", passed });
      }
    } finally {
      await engine.close();
    }
  });
}

test("a flipped bit in the middle of the log stops the engine with a report, and changes nothing", async (t) => {
  const directory = copyOfFixture(t, 3);
  const [first] = (await inspectDataDirectory(directory)).log?.segments ?? [];
  const path = join(directory, "log", first?.fileName ?? "");
  const bytes = readFileSync(path);
  const FIRST_FRAME = 512 + 64;
  bytes.writeUInt8(bytes.readUInt8(FIRST_FRAME) ^ 1, FIRST_FRAME);
  writeFileSync(path, bytes);
  await assert.rejects(Holdfast.open({ dir: directory, services }), (error: Error) => {
    assert.equal(error.name, "LogCorruptError");
    assert.ok(error.message.includes(first?.fileName ?? ""));
    return true;
  });
  assert.deepEqual(readFileSync(path), bytes);
  const { problems } = await inspectDataDirectory(directory);
  assert.equal(problems.length > 0, true);
});

test("a corrupted checkpoint row stops an engine that reads it, and doctor reports that row", async (t) => {
  const directory = copyOfFixture(t, STORE_VERSION);
  const failures: Error[] = [];
  const engine = await Holdfast.open({
    dir: directory,
    services,
    onFailed: (reason) => failures.push(reason),
  });
  const database = new DatabaseSync(join(directory, "checkpoint.db"));
  const scheduled = "group_id = (SELECT id FROM invocation_groups WHERE status = 'scheduled')";
  database.exec(`UPDATE invocations SET value = zeroblob(length(value)) WHERE ${scheduled}`);
  const id = String(database.prepare(`SELECT id FROM invocations WHERE ${scheduled}`).get()?.["id"]);
  database.close();
  await assert.rejects(async () => engine.handle(id).attach(), StoreCorruptError);
  assert.deepEqual(
    failures.map((reason) => reason instanceof StoreCorruptError && reason.report.key),
    [id],
  );
  await engine.close();

  const { problems } = await inspectDataDirectory(directory);
  assert.match(
    problems.join("\n"),
    new RegExp(`damaged: invocations, row "${id}": it does not match its checksum`),
  );
  await assert.rejects(Holdfast.open({ dir: directory, services }), StoreCorruptError);
});

test("doctor reports a store from a newer version as newer, not as damaged", async (t) => {
  const directory = copyOfFixture(t, 3);
  const database = new DatabaseSync(join(directory, "checkpoint.db"));
  database.exec("ALTER TABLE invocations ADD COLUMN later INTEGER; PRAGMA user_version = 1000");
  database.close();
  await assert.rejects(inspectDataDirectory(directory), {
    name: "StoreFormatError",
    message: /format 1000.*newer/,
  });
});

test("the newest fixture has the newest edition, so every new edition needs a new format", async (t) => {
  const directory = await openDataDirectory(copyOfFixture(t, STORE_VERSION));
  const { edition } = new Tables(storeRowReader(directory.store)).settings;
  await directory.close();
  assert.equal(edition, defaultApplySettings.edition);
});

for (const place of ["log", "checkpoint"]) {
  test(`a newer edition in the ${place} is rejected by the engine and by doctor`, async (t) => {
    const dir = copyOfFixture(t, STORE_VERSION);
    const newer = { ...defaultApplySettings, edition: defaultApplySettings.edition + 1 };
    await withEngine(
      dir,
      async (engine) => (place === "checkpoint" ? engine.checkpoint() : undefined),
      newer,
    );
    if (place === "checkpoint") {
      // The commit has also raised the format, which is checked first.
      await assert.rejects(Holdfast.open({ dir, services }), { name: "StoreFormatError" });
      using database = new DatabaseSync(join(dir, "checkpoint.db"));
      database.exec(`PRAGMA user_version = ${STORE_VERSION}`);
    }
    const rejection = {
      name: "RecordVersionError",
      message: new RegExp(`edition ${newer.edition},.*Upgrade Holdfast`),
    };
    await assert.rejects(Holdfast.open({ dir, services }), rejection);
    await assert.rejects(inspectDataDirectory(dir), rejection);
  });
}

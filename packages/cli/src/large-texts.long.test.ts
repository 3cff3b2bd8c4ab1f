/** Tests operator queries on a server whose failures, results and state are larger than its memory. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service, TerminalError } from "@holdfast/sdk";

import { CommandHarness } from "./testing/command-harness.ts";

const FAILURES = 16;
/** Takes two bytes per character in memory, and is stored twice in the row of a failed invocation. */
const TEXT = "ffmpeg → frame dropped; ".repeat(80_000);
const SHORTENED = new RegExp(`^(\\[500\\] )?ffmpeg → .*… \\(\\d{7} characters\\)$`);

const videos = service("videos", {
  cut: async () => {
    throw new TerminalError(TEXT);
  },
  probe: (ctx) =>
    ctx.run(TEXT, () => {
      throw new TerminalError("no stream", { data: { output: TEXT } });
    }),
  file: (ctx) => ctx.call(index.note, TEXT.slice(0, 60_000)),
  frames: async (ctx) => {
    for (let frame = 0; frame < 200; frame++) await ctx.run("frame", () => "f".repeat(60_000));
    return TEXT;
  },
});
const index = object("index", {
  note: async (ctx) => ctx.state.set(TEXT, 1),
  // These five megabytes would exceed the server's memory if they were parsed.
  fill: async (ctx) =>
    ctx.state.set(
      "words",
      Array.from({ length: 1_700_000 }, () => ({})),
    ),
});

const environment = { NODE_OPTIONS: "--max-old-space-size=96" };
const { client, server } = await CommandHarness.open([videos, index], { environment });

test("callers get long failures in full, while lists, groups and queries truncate them", async () => {
  const { invocations } = client.admin;
  for (let count = 0; count < FAILURES; count++)
    await assert.rejects(client.call(videos.cut), ({ message }: Error) => message === TEXT);
  // The first pass reads from memory. Listing the failure groups then moves the invocations to the store.
  for (const _place of ["memory", "store"]) {
    const { items } = await invocations.list({ failureContains: "dropped" });
    assert.equal(items.length, FAILURES);
    for (const { failure } of items) assert.ok(failure?.truncated && SHORTENED.test(failure.message));
    const [group] = (await invocations.failures()).items;
    assert.ok(group?.count === FAILURES && SHORTENED.test(group.message));
  }
  const { rows } = await client.admin.query({ query: "SELECT completion_failure, * FROM sys_invocation" });
  assert.equal(rows.filter(([failure]) => SHORTENED.test(String(failure))).length, FAILURES);
});

test("names and data are truncated, and a single entry can be fetched in full", async () => {
  const { invocations } = client.admin;
  await assert.rejects(client.call(videos.probe));
  const id = (await invocations.list({ handler: "probe" })).items[0]?.id ?? "";
  const answers = await Promise.all([
    invocations.get(id),
    invocations.failures({ handler: "probe" }),
    invocations.restart(id, { fromCommand: "failed", dryRun: true }),
    client.admin.query({ query: `SELECT name, entry_lite_json FROM sys_journal WHERE id = '${id}'` }),
  ]);
  for (const answer of answers) assert.ok(JSON.stringify(answer).length < 300_000);
  const whole = await fetch(`${server.adminUrl}/invocations/${id}/journal/2`);
  assert.ok((await whole.text()).includes(TEXT));
});

test("long keys and state names that a handler creates are truncated", async () => {
  await client.call(videos.file);
  const answers = await Promise.all([
    client.admin.invocations.list({ service: "index" }),
    client.admin.query({ query: "SELECT * FROM sys_invocation WHERE target_service_name = 'index'" }),
    client.admin.query({ query: "SELECT * FROM state" }),
  ]);
  for (const answer of answers) {
    const text = JSON.stringify(answer);
    assert.ok(text.length < 100_000 && text.includes("… (60000 characters)"));
  }
});

test("a journal page is limited by size, and the next page continues from there", async () => {
  const { invocations } = client.admin;
  await client.call(videos.frames);
  const id = (await invocations.list({ handler: "frames" })).items[0]?.id ?? "";
  const { journal, journalEntries } = await invocations.get(id);
  assert.ok(journal.length < journalEntries);
  const { items } = await invocations.journal(id, { from: journal.length });
  assert.equal(journal.length + items.length, journalEntries);
  const result = await fetch(`${server.adminUrl}/invocations/${id}/journal/${journalEntries - 1}`);
  assert.ok((await result.json()) === TEXT);
});

test("state is sent in full without being parsed", async () => {
  await client.call(index.fill, "en");
  const { entries } = await client.admin.state.get("index", "en");
  assert.equal((entries["words"] as unknown[]).length, 1_700_000);
  assert.equal((await client.admin.state.list("index")).items[0]?.key, "en");
});

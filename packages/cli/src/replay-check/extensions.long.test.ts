/** Tests checks, exports and releases of handlers that use streams, lists and events. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { CommandHarness, served } from "../testing/command-harness.ts";

const files = new TemporaryDirectory();
process.on("exit", () => files[Symbol.dispose]());

const OLD = `
import { event, handler, object, TerminalError } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
const joined = event("joined");
export const rooms = object("rooms", { inactivityTimeout: 0, versioning: "newest" }, {
  join: async (ctx) => {
    for (const email of ["ada@example.com", "bob@example.com"]) ctx.emit(joined, { email, age: 3 }, { key: "b" });
  },
  talk: async (ctx) => {
    ctx.stream("out").write("hello");
    const log = ctx.state.list("log");
    log.append({ phone: "555-0100" });
    const [first] = await log.read();
    const guest = await ctx.waitFor(joined, "b", { lookBack: "1h" });
    await ctx.waitFor(event("left"), "a", { timeout: "3d" });
    // talk
    return log.length();
  },
  greet: handler({ on: joined, batch: { size: 2, within: "1h" } }, async (ctx, guests) => {
    await ctx.sleep("3d");
    if (guests.length !== 2 || guests[1].age !== 3) throw new TerminalError("misread");
    await ctx.waitFor(joined, "b", { lookBack: "1h" });
    // greet
  }),
});
`;
const BATCH = ', batch: { size: 2, within: "1h" }';

let versions = 0;
function version(...edits: string[][]): string {
  const file = files.file(`services-${(versions += 1)}.mjs`);
  writeFileSync(
    file,
    edits.reduce((text, [from, to]) => text.replaceAll(from, to), OLD),
  );
  return file;
}
const load = async (...edits: string[][]) => (await import(pathToFileURL(version(...edits)).href)).rooms;

const rooms = await load();
const harness = await CommandHarness.open([rooms]);
const { run, text, json } = harness.commands;
const { invocations } = harness.client.admin;
const omitted = files.file("omitted.jsonl");
const suspended = async () => (await invocations.list({ status: ["suspended"] })).items;
const summary = async (...words: string[]) => (await run("check", ...words)).stdout;

describe("handlers with streams, lists and events", () => {
  before(async () => {
    await harness.client.call(rooms.join, "a", null);
    await harness.client.send(rooms.talk, "a", null);
    await until(async () => (await suspended()).length === 2);
    await text("journals", "export", omitted, "--omit", "email,phone");
  });

  it("are compatible with unchanged code", async () => {
    assert.match(await summary(version(), "--strict"), /2 compatible, 0 incompatible, 0 unknown/);
  });

  it("are incompatible with code that waits for another event, or no longer accepts batches", async () => {
    assert.match(await summary(version(['"left"', '"gone"'], [BATCH, ""])), /0 compatible, 2 incompatible/);
  });

  it("are checked beyond a timeout", async () => {
    assert.match(await summary(version(["// talk", "first.address.zip;"])), /1 compatible, 1 incompatible/);
  });

  it("are checked with retained events, including those that only the new code waits for", async () => {
    const next = (read: string) =>
      version(["// talk", `(await ctx.waitFor(joined, "b")).${read}.toString();`]);
    assert.match(await summary(next("age")), /2 compatible/);
    assert.match(await summary(next("name")), /1 compatible, 1 incompatible/);
    const complete = files.file("complete.jsonl");
    await text("journals", "export", complete);
    assert.match(
      await summary(next("name"), "--against", complete),
      /1 compatible, 0 incompatible, 1 unknown/,
    );
  });

  it("have no omitted field in an export", () => {
    const contents = readFileSync(omitted, "utf8");
    const decoded = [...contents.matchAll(/"\$base64":"(.*?)"/g)].map(([, bytes]) => atob(bytes));
    assert.doesNotMatch(contents + decoded.join(), /@example|555-0100/);
  });

  it("are unknown only if the code reads an omitted field", async () => {
    const against = ["--against", omitted];
    // The SDK copies list items, which counts as reading them.
    assert.match(await summary(version(), ...against), /1 compatible, 0 incompatible, 1 unknown/);
    const emails = files.file("emails.jsonl");
    await text("journals", "export", emails, "--omit", "email");
    assert.match(await summary(version(), "--against", emails), /2 compatible/);
    const reading = version(["// talk", "guest.email?.length;"], ["// greet", "guests[1].email?.length;"]);
    assert.match(await summary(reading, "--against", emails), /0 compatible, 0 incompatible, 2 unknown/);
  });

  it("cannot lose a subscription or batches without --breaking", async () => {
    await using next = await served([await load([`on: joined${BATCH}`, ""])]);
    const { code, stderr } = await run("deployments", "register", next.url);
    assert.notEqual(code, 0);
    assert.match(stderr, /no longer subscribe to the event "joined".*no longer accept batches/s);
  });

  it("move to the newest deployment, and back in a rollback", async () => {
    const [{ deployment: first }] = await suspended();
    await using next = await served([await load(["on: joined", 'on: [joined, event("invited")]'])]);
    await text("deployments", "register", next.url);
    await until(
      async () => (await suspended()).filter(({ deployment }) => deployment !== first).length === 2,
    );
    const back = ["services", "rollback", "rooms", "--because", "a test"];
    assert.match(
      (await json(...back, "--dry-run")).warnings.join(),
      /subscription of rooms\/greet to the event "invited" will end/,
    );
    await text(...back, "--breaking", "--yes");
    await until(
      async () => (await suspended()).filter(({ deployment }) => deployment === first).length === 2,
    );
  });
});

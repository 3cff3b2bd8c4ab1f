/** Runs the FAQ's procedure for erasing a customer, and searches every API for the customer's data. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { OPEN_STATUSES } from "@holdfast/protocol";
import { event, handler, object, raw, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { ADMIN_OPERATIONS } from "../../server/src/admin/testing/admin-operations.ts";
import { CommandHarness } from "./testing/command-harness.ts";
import { erasureCommands } from "./testing/erasure-procedure.ts";

const ADDRESSES = { ada: "12 Elm Street", bob: "7 Oak Avenue" };
/** `/changes` never ends, and the FAQ states that backups keep deleted data. */
const UNSEARCHED = new Set(["/changes", "/backup"]);

const tags = ({ customer }) => ({ customer });
const said = event("said", { key: ({ customer }) => customer });
const batches: unknown[] = [];
const mail = service("mail", {
  send: async (_ctx, message) => message,
  hook: handler({ input: raw }, async () => {}),
  digest: handler({ tags }, async () => {}),
  started: handler(
    { on: said, batch: { size: 2, within: "1h" } },
    async (_ctx, all) => void batches.push(all),
  ),
  open: handler({ on: said, batch: { size: 3, within: "1h" } }, async (_ctx, all) => void batches.push(all)),
});
const signup = workflow("signup", { tags }, async (ctx, message) => {
  ctx.state.set("address", message.address);
  await ctx.sleep("1h");
});
const chat = object("chat", {
  say: handler({ tags }, async (ctx, message) => {
    ctx.state.set("last", message);
    ctx.state.list("messages").append(message);
    ctx.stream(`chat/${ctx.key}`, { retention: "90d" }).write(message);
    ctx.emit(said, message);
    await ctx.call(mail.send, message);
    return ctx.state.list("messages").read();
  }),
});

const markers = service("markers", {
  write: async (ctx, { name, marker }) => ctx.stream(name).write(marker),
});

const harness = await CommandHarness.open([chat, mail, signup, markers]);
const { client, commands, server } = harness;

/** Returns every path of a GET route for these values of its parameters. */
function pathsOf(ids: readonly string[]): string[] {
  const values = {
    id: ids,
    service: ["chat", "signup"],
    key: ["ada", "bob"],
    name: ["digest-ada", "digest-bob"],
    handler: ["say"],
  };
  let paths = ADMIN_OPERATIONS.flatMap((operation) => /^GET (.+)/.exec(operation)?.[1] ?? []);
  for (const [name, all] of Object.entries(values))
    paths = [...new Set(paths.flatMap((path) => all.map((value) => path.replace(`{${name}}`, value))))];
  return paths
    .filter((path) => !UNSEARCHED.has(path))
    .map((path) => (path.includes("/lists/") ? `${path}?name=messages` : path));
}

/** Returns the text of all responses, by their source. */
async function readEverything(ids: readonly string[]): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const read = async (url: string) => (await fetch(url)).text();
  for (const path of pathsOf(ids)) found.set(path, await read(server.adminUrl + path));
  for (const id of ids)
    found.set(`output of ${id}`, await read(`${server.ingressUrl}/restate/invocation/${id}/output`));
  for (const { table: name } of await commands.lines("sql", "--tables"))
    found.set(name, await commands.text("sql", `SELECT * FROM ${name}`, "--json"));
  found.set(
    "raw journals",
    await commands.text("sql", "SELECT CAST(raw AS TEXT) FROM sys_journal", "--json"),
  );
  for (const name of ["chat/ada", "chat/bob"]) found.set(`stream ${name}`, await readStream(name));
  return found;
}

/** A new invocation writes a last item, so that the read has an end. */
async function readStream(name: string): Promise<string> {
  const marker = crypto.randomUUID();
  await client.call(markers.write, { name, marker });
  const values: unknown[] = [];
  for await (const each of client.stream(name)) {
    if (each.type !== "item") continue;
    if (each.value === marker) break;
    values.push(each.value);
  }
  return JSON.stringify(values);
}

function sourcesWith(text: string, found: ReadonlyMap<string, string>): string[] {
  return [...found].filter(([, body]) => body.includes(text)).map(([source]) => source);
}

test("the documented procedure erases one customer from every API but the audit log, and keeps the other", async () => {
  for (const [customer, address] of Object.entries(ADDRESSES)) {
    const message = { customer, address };
    await client.call(chat.say, customer, message);
    await client.call(mail.hook, JSON.stringify(message));
    await client.workflow(signup, customer).submit(message);
    await commands.text(
      "schedules",
      "create",
      `digest-${customer}`,
      "--cron",
      "0 2 1 1 *",
      "mail/digest",
      JSON.stringify(message),
    );
  }
  const inFlight = async () => (await client.admin.invocations.list({ status: OPEN_STATUSES })).items.length;
  await until(
    async () => batches.length === 1 && (await inFlight()) === 2,
    "only the workflows are in flight",
  );
  const ids = (await client.admin.invocations.list({})).items.map(({ id }) => id);
  const before = sourcesWith(ADDRESSES.ada, await readEverything(ids));
  for (const source of [
    "/events",
    "/services/chat/lists/ada?name=messages",
    "/services/chat/state/ada",
    "stream chat/ada",
    "raw journals",
    "state",
  ])
    assert.ok(before.includes(source), `${source} is not among ${before.join(", ")}`);

  for (const words of erasureCommands("ada")) {
    if (words[0] !== "sql") await commands.text(...words);
    else
      for (const { kind, id } of await commands.lines(
        ...words.map((word) => word.replace("'ada'", `'"ada"'`)),
      ))
        if (kind === "invocation") await commands.text("invocations", "purge", id, "--yes");
    if (words[1] === "cancel") await until(async () => (await inFlight()) === 1, "the cancellation");
  }

  const after = await readEverything(ids);
  // As the FAQ states, the audit log keeps what an operator entered, here the input of the schedule.
  assert.deepEqual(sourcesWith(ADDRESSES.ada, after), ["/audit", "sys_audit"]);
  const hooks = await client.admin.invocations.list({ handler: "hook" });
  assert.equal(hooks.items.length, 1, "only the other customer's raw body remains");
  for (const source of ["/events", "/services/chat/state/bob", "stream chat/bob"])
    assert.ok(sourcesWith(ADDRESSES.bob, after).includes(source), source);

  for (const customer of ["cy", "di"]) await client.call(chat.say, customer, { customer });
  await until(() => batches.length === 3, "the open batch starts");
  assert.ok(!JSON.stringify(batches.slice(1)).includes(ADDRESSES.ada));
});

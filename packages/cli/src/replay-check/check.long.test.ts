/** Tests `holdfast check` on a renamed step, an inserted step and a changed schema while runs are sleeping. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";

import { serve } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { CommandHarness } from "../testing/command-harness.ts";

const files = new TemporaryDirectory();
process.on("exit", () => files[Symbol.dispose]());
const EXECUTED = files.file("executed");

const OLD = `
import { appendFileSync } from "node:fs";
import { aesGcmCodec, handler, service } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
import { z } from ${JSON.stringify(import.meta.resolve("zod"))};
const work = () => process.send && appendFileSync(${JSON.stringify(EXECUTED)}, "x");
const tags = (input) => ({ customer: input.customer });
export const apps = service("apps", {
  deploy: handler({ tags }, async (ctx, app) => {
    // before
    await ctx.run("migrate", work);
    await ctx.sleep("3d");
  }),
  bill: handler({ tags, input: z.object({ customer: z.string(), cents: z.number() }) }, async (ctx) => {
    await ctx.run("charge", work);
    await ctx.sleep("3d");
  }),
});
`;
const INSERTED = ["// before", 'if (app.isLarge) await ctx.run("backup", work);'];
const KEYS =
  'export const codec = aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a", acceptPlain: ["input"] });';

let versions = 0;
function version(...edits: string[][]): string {
  const file = files.file(`services-${(versions += 1)}.mjs`);
  writeFileSync(
    file,
    edits.reduce((text, [from, to]) => text.replaceAll(from, to), OLD),
  );
  return file;
}

const { apps } = await import(pathToFileURL(version()).href);
const harness = await CommandHarness.open([apps]);
const { run, text, json, refused } = harness.commands;
const asleep = (count: number) =>
  until(
    async () =>
      (await harness.client.admin.invocations.list({ status: ["suspended"] })).items.length === count,
  );

describe("holdfast check", { concurrency: 2 }, () => {
  before(async () => {
    for (const [customer, isLarge] of [
      ["acme", true],
      ["acme", true],
      ["bolt", true],
      ["cogs", false],
    ])
      await harness.client.send(apps.deploy, { customer, isLarge, owner: { email: "ada@example.com" } });
    await harness.client.send(apps.bill, { customer: "dyna", cents: 5 });
    await asleep(5);
  });

  it("reports which invocations are incompatible, where and why, without executing a step", async () => {
    const file = version(INSERTED, ["cents: z.number()", "cents: z.number(), currency: z.string()"]);
    const { code, stdout } = await run("check", file, "--against", harness.server.adminUrl);
    assert.equal(code, 1, stdout);
    assert.match(
      stdout,
      /^5 in-flight invocations: 1 compatible, 4 incompatible, 0 unknown\.\n\n3 incompatible at `migrate` \(services-\d+\.mjs:9\): the new code calls `backup` instead of `migrate`\./,
    );
    assert.match(stdout, /customer +acme \(2\), bolt\n/);
    assert.match(stdout, /if \(ctx\.since\("backup"\)\)/);
    assert.match(
      stdout,
      /1 incompatible: the input of apps\/bill does not match the new schema\.\n.*\n +customer +dyna\n.*\n +detail +currency/,
    );
    assert.match(stdout, /The check does not cover/);
    assert.ok(!existsSync(EXECUTED));
  });

  it("passes after the suggested edits", async () => {
    const guarded = ["// before", 'if (ctx.since("backup")) await ctx.run("backup", work);'];
    const file = version(guarded, [
      "cents: z.number()",
      "cents: z.number(), currency: z.string().optional()",
    ]);
    assert.match(await text("check", file), /^5 in-flight invocations: 5 compatible,/);
  });

  it("reads an export, and reports unknown for runs that need an omitted field", async () => {
    const exported = files.file("journals.jsonl");
    const written = await json("journals", "export", exported, "--omit", "email,e-mail");
    assert.deepEqual([written.invocations, written.omitted, written.notFound], [5, ["email"], ["e-mail"]]);
    const contents = readFileSync(exported, "utf8");
    assert.ok(contents.includes("isLarge") && !contents.includes("ada@"));
    const file = version(
      ["// before", "if (app.isLarge && app.owner.email) await ctx.sleep(1);"],
      ['"charge"', '"collect"'],
    );
    const { stdout } = await run("check", file, "--against", exported, "--json");
    const groups = JSON.parse(stdout).groups.map(({ kind, cause, count }) => [kind, cause, count]);
    assert.deepEqual(groups, [
      ["stops", "replaced", 1],
      ["cannot-tell", "left-out", 3],
    ]);

    writeFileSync(exported, contents.slice(0, contents.lastIndexOf('{"end"')));
    await refused(12, "export-invalid", "check", file, "--against", exported);
    await refused(3, "file-not-found", "check", file, "--against", "localhost:9070");
    await refused(2, "usage", "check", file, "--against", files.path);
    await refused(4, "target-exists", "journals", "export", file);
  });

  it("survives a handler that exits its process, and a file that cannot be loaded", async () => {
    const { code, stdout } = await run("check", version(["// before", "process.exit(3);"]), "--json");
    assert.equal(code, 1);
    const { goOn, stop, cannotTell, groups } = JSON.parse(stdout);
    assert.deepEqual(
      [goOn, stop, cannotTell, groups[1].reason],
      [1, 0, 4, "the new code terminates the process (exit code 3)"],
    );
    const { message } = await refused(
      1,
      "services-file-failed",
      "check",
      version(["const work", "nothing(); const work"]),
    );
    assert.match(message, /nothing is not defined/);
  });
});

it("needs the codec for encrypted values", async (t) => {
  const edits = [['service("apps"', 'service("vault"']];
  const withKeys = version(...edits, ["const tags", `${KEYS} const tags`]);
  const { apps: vault, codec } = await import(pathToFileURL(withKeys).href);
  const endpoint = await serve({ services: [vault], codec, port: 0 });
  try {
    await text("deployments", "register", endpoint.url);
    await harness.client.send(vault.deploy, { customer: "acme" });
    await asleep(6);
  } finally {
    await endpoint.close();
  }
  assert.match(
    await text("check", withKeys),
    /^6 in-flight invocations: 1 compatible, .* 5 not checked\.\n\nNot checked, .*: apps \(5 invocations\)\./,
  );
  const { code, stdout } = await run("check", version(...edits), "--service", "vault");
  assert.equal(code, 1);
  assert.match(stdout, /1 unknown: the journal values are encrypted\./);
  const [, words] = stdout.match(/check a running deployment: holdfast (.*)/);
  const running = await serve({ services: [vault], codec, port: 0 });
  t.after(() => running.close());
  assert.match(
    await text(...words.replace("URL", running.url).split(" ")),
    /1 in-flight invocation: 1 compatible/,
  );
});

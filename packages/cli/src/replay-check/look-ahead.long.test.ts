/**
 * Tests that `holdfast check` looks ahead, compares with the current code and checks schedules, against both a server and an
 * export.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { CommandHarness } from "../testing/command-harness.ts";

const files = new TemporaryDirectory();
process.on("exit", () => files[Symbol.dispose]());

const OLD = `
import { object, service, TerminalError } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
const refund = (ctx) => ctx.run("refund", () => {});
export const carts = object("carts", { inactivityTimeout: 0 }, {
  approve: async (ctx) => {
    ctx.state.set("owner", { email: "ada@example.com" });
    const answer = await ctx.signal("approved", { timeout: "3d" });
    if (!answer.ok) throw new TerminalError("not approved in time by " + ctx.key);
  },
  remind: async (ctx) => {
    ctx.state.set("cart", { items: 2 });
    await ctx.sleep("3d");
    const cart = await ctx.state.get("cart");
    // remind
    try {
      // guarded
      await ctx.run("remind", () => {});
    } catch (error) {
      // A brace in a comment or a string does not end the block: }
      if (String(error) !== "}") await refund(ctx);
    }
  },
});
export const reports = service("reports", {
  digest: async (ctx, input) => {
    // digest
    try {
      throw new Error("caught by every version");
    } catch {
      ctx.send(reports.digest);
    }
    await ctx.run("digest", () => {});
  },
});
`;

let versions = 0;
function version(...edits: string[][]): string {
  const file = files.file(`services-${(versions += 1)}.mjs`);
  writeFileSync(
    file,
    edits.reduce((text, [from, to]) => text.replaceAll(from, to), OLD),
  );
  return file;
}

const { carts, reports } = await import(pathToFileURL(version()).href);
const harness = await CommandHarness.open([carts, reports]);
const { run, text } = harness.commands;
const exported = files.file("journals.jsonl");

describe("holdfast check", { concurrency: 2 }, () => {
  before(async () => {
    await harness.client.send(carts.approve, "a", null);
    await harness.client.send(carts.remind, "b", null);
    await text("schedules", "create", "nightly", "reports/digest", "--cron", "0 2 1 1 *");
    await until(
      async () => (await harness.client.admin.invocations.list({ status: ["suspended"] })).items.length === 2,
    );
    await text("journals", "export", exported);
  });

  for (const [source, against] of [
    ["a server", []],
    ["an export", ["--against", exported]],
  ] as const) {
    it(`passes for unchanged code whose timeout throws, against ${source}`, async () => {
      const report = await text("check", version(), "--strict", ...against);
      assert.match(
        report,
        /^2 in-flight invocations: 2 compatible, 0 incompatible, 0 unknown\. 1 schedule: 1 compatible/,
      );
      assert.match(report, /1 compatible invocation was checked only up to a wait/);
    });

    for (const [block, opening] of [
      ["catch", "catch (error) {"],
      ["finally", "finally { let error;"],
    ])
      it(`reports a new error that leads into a ${block} block as unknown, against ${source}`, async () => {
        const file = version(["// guarded", "cart.address.zip;"], ["catch (error) {", opening]);
        assert.match(
          await text("check", file, ...against),
          new RegExp(`1 unknown at .refund.: the new code enters a ${block} block`),
        );
      });

    it(`reports new errors after a sleep and in a schedule, against ${source}`, async () => {
      const file = version(
        ["// remind", 'if (!cart.currency) throw new TerminalError("no currency");'],
        ["// digest", 'if (!input) throw new TerminalError("no input");'],
      );
      const { code, stdout } = await run("check", file, ...against);
      assert.equal(code, 1);
      assert.match(
        stdout,
        /1 incompatible \(.*\): the new code throws TerminalError, and the current code does not/,
      );
      assert.match(stdout, /Schedule nightly is incompatible.*\n.*\n +detail +TerminalError: no input/);
    });
  }

  it("omits state and baseline messages from an export", async () => {
    const file = files.file("omitted.jsonl");
    await text("journals", "export", file, "--omit", "items,email");
    const contents = readFileSync(file, "utf8");
    assert.match(contents, /"state":\[\["cart"/);
    assert.doesNotMatch(contents, /not approved|items\\":2|ada@/);
  });

  it("fails if no invocation could be checked because the service was renamed", async () => {
    const { code, stdout } = await run("check", version(['"carts"', '"baskets"']));
    assert.equal(code, 1);
    assert.match(stdout, /2 not checked\..*\n\nNot checked, .*: carts \(2 invocations\)/);
  });
});

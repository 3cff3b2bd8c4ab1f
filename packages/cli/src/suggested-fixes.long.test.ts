/** Tests suggested fixes. Each case reaches a state in which a message suggests a command, extracts the command and runs it. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { errorCatalogue } from "@holdfast/protocol";
import { handler, service, TerminalError } from "@holdfast/sdk";
import { z } from "zod";

import { Operator } from "./testing/operator.ts";

const COMMAND =
  /holdfast((?: [a-z-]+){2}(?: (?:inv_\w+|dp_\w+|<\w+>|URL|TEXT|shop|failed|--status \S+|--[a-z-]+|latest))*)/g;
const CHANGES = /holdfast (invocations|deployments) (?!list|describe)/;
const ONCE = { retry: { attempts: 1 }, inactivityTimeout: "10ms" };

const refuse = () => Promise.reject(new TerminalError("refused"));

/** `go` runs a step with the given name, and then acts according to its input. */
const shopOf = (step = "a", spec = {}) =>
  service("shop", ONCE, {
    go: handler(spec, async (ctx, input) => {
      await ctx.run(step, () => 1);
      if (input === "fail") throw new TerminalError("no");
      if (input === "unsafe") {
        await ctx.run("first card", refuse).catch(() => ctx.run("second card", () => 1));
        throw new TerminalError("no");
      }
      if (input === "once")
        await ctx.run("wire", () => Promise.reject(new Error("lost")), { atMostOnce: true });
      if (input === "sleep") await ctx.sleep("1d");
    }),
  });

async function sent(op, input, status, options = {}) {
  const { invocationId } = await op.client.send(shopOf().go, input, options);
  await op.reaches(invocationId, status);
  return invocationId;
}

const hintOf = async (op, code, ...words) => {
  const { error, hint } = JSON.parse((await op.run(...words, "--json")).stderr);
  assert.equal(error, code);
  return hint;
};

/**
 * Builds a case in which the action is rejected for an invocation with this status. After the suggested fix, the invocation
 * has the status `after`.
 */
const rejection = (code, input, status, [action, ...more], after, values = {}) => ({
  code,
  async reach(op) {
    const id = await sent(op, input, status, status === "scheduled" ? { delay: "1d" } : {});
    return {
      id,
      after,
      values: { id, ...values },
      text: await hintOf(op, code, "invocations", action, id, ...more),
    };
  },
});

/** Resumes a sleeping invocation on incompatible code, where it pauses. */
async function stopped(op, shop) {
  const id = await sent(op, "sleep", "suspended");
  await op.deploy([shop]);
  await op.text("invocations", "resume", id, "--on", "latest");
  return { id, ...(await op.reaches(id, "paused")).lastFailure };
}

/** Builds a case in which different code is served at the address of the first deployment. */
const replaced = (code, shop, ...more) => ({
  code,
  async reach(op) {
    await op.first.close();
    const { url } = await op.serve([shop], op.first.port);
    return { values: { url }, text: await hintOf(op, code, "deployments", "register", url, ...more) };
  },
});

const lineOf = (message, number) => message.split("\n").find((line) => line.startsWith(`  ${number}.`));

const CASES = [
  rejection("invocation-completed", "", "completed", ["pause"], "completed"),
  rejection("invocation-not-paused", "sleep", "suspended", ["complete-step", "--value", "1"], "paused"),
  rejection("invocation-not-started", "", "scheduled", ["pause"], "completed"),
  rejection("input-not-patchable", "fail", "completed", ["restart", "--patch", "{}"], "completed", {
    json: "1",
  }),
  rejection("restart-unsafe", "unsafe", "completed", ["restart", "--from", "failed"], "completed", {
    n: "3",
  }),
  {
    code: "step-outcome-unknown",
    async reach(op) {
      const id = await sent(op, "once", "completed");
      return {
        id,
        after: "completed",
        values: { id, step: "wire", outcome: "done" },
        text: errorCatalogue[this.code].hint,
      };
    },
  },
  ...[0, 1].map((which) => ({
    code: "invocation-not-completed",
    async reach(op) {
      const way = await rejection(this.code, "sleep", "suspended", ["restart"], "completed").reach(op);
      return { ...way, text: way.text.match(COMMAND)[which] };
    },
  })),
  replaced("deployment-changed", shopOf("a", { documentation: "new" })),
  replaced("breaking-change", service("shop", { other: async () => {} }), "--force"),
  {
    code: "service-not-found",
    async reach(op) {
      const { url } = await op.serve([service("mail", { send: async () => {} })]);
      return { values: { url }, text: await hintOf(op, this.code, "call", "mail/send") };
    },
  },
  ...["resume", "move"].map((action) => ({
    code: "invocation-runs-elsewhere",
    async reach(op) {
      const busy = (work) => service("busy", { go: (ctx) => ctx.run("work", work) });
      await op.deploy([
        busy(({ signal }) => new Promise((_, reject) => signal.addEventListener("abort", reject))),
      ]);
      const { invocationId: id } = await op.client.send(busy(() => 1).go);
      await op.reaches(id, "running");
      await op.deploy([busy(() => 1)]);
      return {
        id,
        after: "completed",
        text: await hintOf(op, this.code, "invocations", action, id, "--on", "latest"),
      };
    },
  })),
  {
    code: "journal-mismatch",
    async reach(op) {
      const { id, hint } = await stopped(op, shopOf("renamed"));
      return { id, text: hint, values: { id }, after: "completed" };
    },
  },
  ...["suspended", "suspended", "completed"].map((after, index) => ({
    code: `way ${index + 1} of a mismatch`,
    async reach(op) {
      const { id, message } = await stopped(op, shopOf("renamed"));
      if (index === 1) await op.deploy([shopOf()]);
      return { id, text: lineOf(message, index + 1), after };
    },
  })),
  {
    code: "a value that no longer fits its schema",
    async reach(op) {
      const { id, message } = await stopped(op, shopOf("a", { input: z.number() }));
      return { id, text: message.match(COMMAND).at(-1), after: "completed" };
    },
  },
  {
    code: "a value whose schema takes it again",
    async reach(op) {
      const { id, message } = await stopped(op, shopOf("a", { input: z.number() }));
      const { deployment } = await op.get(id);
      const { url } = await op.serve([shopOf("a", { input: z.number().or(z.string()) })]);
      await op.text("deployments", "move", deployment, url);
      return { id, text: message.match(COMMAND)[0], after: "suspended" };
    },
  },
  {
    code: "move-unchecked",
    async reach(op) {
      const id = await sent(op, "sleep", "suspended");
      const newer = await op.deploy([shopOf()]);
      await newer.close();
      const text = await hintOf(op, this.code, "invocations", "move", id);
      await op.serve([shopOf()], newer.port);
      return { id, text, after: "suspended", on: newer.id };
    },
  },
  ...["is unreachable", "was removed"].map((how) => ({
    code: `a deployment that ${how}`,
    async reach(op) {
      const id = await sent(op, "sleep", "suspended");
      const { id: on } = await op.deploy([shopOf()]);
      await op.first.close();
      if (how === "was removed") await op.text("deployments", "remove", op.first.id, "--force", "--yes");
      const [{ reason, edit }] = (await op.json("deployments", "unserved")).groups;
      assert.ok(reason.endsWith(how), reason);
      return { id, text: `${edit} --yes`, after: "suspended", on };
    },
  })),
  {
    code: "an older deployment that is registered again",
    async reach(op) {
      await op.deploy([shopOf("newer")]);
      const { stdout, stderr } = await op.run("deployments", "register", op.first.url);
      return { text: (stdout + stderr).match(/To route them.*/)[0], newCallsTo: op.first.id };
    },
  },
  {
    code: "a rollback to an unreachable deployment",
    async reach(op) {
      await op.deploy([shopOf("broken")]);
      await op.first.close();
      const rollBack = ["services", "roll-back", "shop", "--because", "it is broken", "--yes"];
      const hint = await hintOf(op, "deployment-unreachable", ...rollBack);
      const [move, pause] = hint.split("in the meantime");
      await follow(op, pause, {});
      await follow(op, move, { url: (await op.serve([shopOf()])).url });
      await op.text(...rollBack);
      return { text: "holdfast services resume shop", newCallsTo: op.first.id };
    },
  },
];

/** These cases need server crashes, so suggested-fixes.process.test.ts covers them. */
const TRIED_ELSEWHERE = ["crash-loop"];

/** Runs every command in the text. */
async function follow(op, text, values) {
  const commands = [...text.matchAll(COMMAND)];
  assert.ok(commands.length > 0, text);
  for (const [, words] of commands) {
    const filled = words.replace(/<(\w+)>|URL/g, (_, name = "url") => values[name]);
    await op.text(...filled.trim().split(" "));
  }
}

for (const each of CASES) {
  test(`the suggested fix for ${each.code} works`, async (t) => {
    const op = await Operator.start(t, [shopOf()]);
    const { id, text, after, on, newCallsTo, values = {} } = await each.reach(op);
    await follow(op, text, values);
    if (id !== undefined) await op.reaches(id, after);
    if (on !== undefined) assert.equal((await op.get(id)).deployment, on);
    if (newCallsTo !== undefined)
      assert.equal((await op.get(await sent(op, "sleep", "suspended"))).deployment, newCallsTo);
  });
}

test("every hint that suggests changing invocations or deployments has a test case", () => {
  const named = Object.entries(errorCatalogue).flatMap(([code, { hint }]) =>
    CHANGES.test(hint) ? code : [],
  );
  const missing = named.filter((code) => !CASES.some((each) => each.code === code));
  assert.deepEqual(missing.toSorted(), TRIED_ELSEWHERE);
});

/** Tests how the server records failures from Restate's SDK, by querying them with SQL as Restate's tools do. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { WholeServer } from "./whole-server.ts";

const HOUR_MS = 3_600_000;

const attempts = new Map<string, number>();

/** Returns the attempt number, starting at 1. Call it once per attempt. */
function nextAttempt(ctx: restate.Context): number {
  const { id } = ctx.request();
  const attempt = (attempts.get(id) ?? 0) + 1;
  attempts.set(id, attempt);
  return attempt;
}

function retriedEvery(ms: number) {
  return {
    retryPolicy: { initialInterval: ms, maxInterval: ms, maxAttempts: 3, onMaxAttempts: "kill" },
  } as const;
}

const quick = restate.service({
  name: "quick",
  options: retriedEvery(5),
  handlers: {
    /** Fails in a different way in each attempt, until its retries are exhausted. */
    varied: async (ctx: restate.Context) => {
      const attempt = nextAttempt(ctx);
      if (attempt === 1) throw new Error("in the handler");
      for (const [index, step] of ["one", "two"].entries()) {
        await ctx.run(step, () => {
          if (attempt === index + 2) throw new Error("in a step");
        });
      }
      await ctx.run(attempt === 4 ? "three" : "another", () => "done");
      throw new Error("behind the last step");
    },
    refused: async (ctx: restate.Context) => {
      await ctx.run("step", () => 7);
      throw new restate.TerminalError("refused", { metadata: { severity: "low" } });
    },
    late: async () => {
      throw new restate.RetryableError("later", { retryAfter: HOUR_MS });
    },
    /** Records nothing, and never returns. */
    silent: restate.handlers.handler({ inactivityTimeout: 0, abortTimeout: 1 }, () => new Promise(() => {})),
  },
});

const slow = restate.service({
  name: "slow",
  options: retriedEvery(HOUR_MS),
  handlers: {
    soon: async (ctx: restate.Context) => {
      const attempt = nextAttempt(ctx);
      const error = new restate.RetryableError("soon", { retryAfter: 5 });
      await ctx.run("step", () => {
        if (attempt === 1) throw error;
      });
      if (attempt === 2) throw error;
      return attempt;
    },
  },
});

describe("the failures of a Restate SDK handler", () => {
  const whole = new WholeServer(() => serveOverHttp2({ services: [quick, slow] }));
  before(() => whole.register());

  /** Runs a query that selects one column and returns its values. */
  const query = async (sql: string): Promise<string[]> => {
    const { rows } = (await whole.admin("query", { query: sql })) as { rows: Record<string, string>[] };
    return rows.flatMap((row) => Object.values(row));
  };
  const of = (handler: string): string => `i.target = 'quick/${handler}'`;

  it("each identify the command that caused them", async () => {
    await assert.rejects(whole.call("quick/varied"), /mismatch/);
    const events = await query(
      `SELECT e.event_json FROM sys_invocation i JOIN sys_journal_events e ON e.id = i.id
      WHERE ${of("varied")} AND e.event_type = 'TransientError' ORDER BY e.appended_at`,
    );
    const failures = events.map((json) => JSON.parse(json));
    assert.deepEqual(
      failures.map((failure) => [
        failure.error_code,
        failure.error_message.replace(/(a mismatch).*/s, "$1"),
        failure.related_command_type,
        failure.related_command_name,
        failure.related_command_index,
      ]),
      [
        [500, "in the handler", undefined, undefined, undefined],
        [500, "in a step", "Run", "one", 1],
        [500, "in a step", "Run", "two", 2],
        [500, "behind the last step", undefined, undefined, undefined],
        [570, "Found a mismatch", "Run", "another", 3],
      ],
    );
  });

  it("are in the journal with their metadata if they are terminal", async () => {
    await assert.rejects(whole.call("quick/refused"), /refused/);
    const entries = await query(
      `SELECT j.entry_json FROM sys_invocation i JOIN sys_journal j ON j.id = i.id
      WHERE ${of("refused")} AND j.entry_type IN ('Notification: Run', 'Command: Output') ORDER BY j.index`,
    );
    const [step, output] = entries.map((json) => JSON.parse(json));
    assert.deepEqual(step.Notification.Completion.Run.result.Success, [...Buffer.from("7")]);
    const { message, metadata } = output.Command.Output.result.Failure;
    assert.deepEqual([message, metadata], ["refused", [{ key: "severity", value: "low" }]]);
    assert.deepEqual(await query(`SELECT i.completion_result FROM sys_invocation i WHERE ${of("refused")}`), [
      "failure",
    ]);
  });

  it("can request an earlier retry than the service's policy", async () => {
    assert.equal(await whole.call("slow/soon"), 3);
  });

  it("can request a later retry than the service's policy", async () => {
    const begun = Date.now();
    await whole.call("quick/late/send");
    const sql = `SELECT i.next_retry_at FROM sys_invocation i WHERE ${of("late")} AND i.status = 'backing-off'`;
    const retryAt = await until(async () => (await query(sql))[0], "the wait for the retry");
    assert.ok(Date.parse(retryAt) >= begun + HOUR_MS);
  });

  it("include the handler's own abort timeout, even before its first command", async () => {
    await assert.rejects(whole.call("quick/silent"), /abort timeout/);
  });
});

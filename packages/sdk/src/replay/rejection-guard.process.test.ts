import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

const TIMEOUT_MS = 300_000;

/** Returns a program that cancels a handler while a combination of its promises is not being awaited, and then runs `after`. */
function program(after: string): string {
  return `
    import { drive } from ${JSON.stringify(new URL("../testing/drive-handler.ts", import.meta.url).href)};
    const { engine } = drive(async (ctx) => {
      const both = Promise.all([ctx.sleep("1s"), ctx.sleep("2s")]);
      await ctx.sleep("3s");
      await both;
    }, { engine: { signals: [{ type: 0xfbff, index: 1, result: { kind: "void" } }] } });
    const end = await engine.run();
    await new Promise(setImmediate);
    console.log(end.kind, end.result.failure.message);
    ${after}
  `;
}

function runNode(code: string): {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
} {
  return spawnSync(process.execPath, ["--input-type=module", "--eval", code], {
    encoding: "utf8",
    timeout: TIMEOUT_MS,
  });
}

test("a cancelled handler does not crash the process with an unhandled rejection", () => {
  const { status, stdout, stderr } = runNode(program(""));
  assert.equal(stdout, "completed Cancelled\n", stderr);
  assert.equal(status, 0);
});

test("an unhandled error that the handler derived from the cancellation is logged and does not crash the process", () => {
  const { status, stdout, stderr } = runNode(`
    import { drive } from ${JSON.stringify(new URL("../testing/drive-handler.ts", import.meta.url).href)};
    const { engine, logged } = drive(async (ctx) => {
      const region = async (name) => {
        try {
          await ctx.sleep("1s", name);
        } catch (cause) {
          throw new Error("no deployment in " + name, { cause });
        }
      };
      const both = [region("eu"), region("us")];
      for (const one of both) await one;
    }, { engine: { signals: [{ type: 0xfbff, index: 1, result: { kind: "void" } }] } });
    await engine.run(2);
    await new Promise(setImmediate);
    console.log(logged.map(({ message }) => message).join());
  `);
  assert.match(stdout, /unhandled promise rejection: Error: no deployment in us/, stderr);
  assert.equal(status, 0);
});

test("any other unhandled rejection still crashes the process", () => {
  const { status, stderr } = runNode(program(`Promise.reject(new RangeError("somebody else's"));`));
  assert.equal(status, 1);
  assert.match(stderr, /RangeError: somebody else's/);
});

test("under v1, a failure that only a then callback follows pauses the invocation in production", () => {
  const { stdout, stderr } = runNode(`
    import { service, TerminalError } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk/v1"))};
    import { inProcessEndpoint } from ${JSON.stringify(new URL("../endpoint/in-process.ts", import.meta.url).href)};
    import { FakeEngine } from ${JSON.stringify(new URL("../testing/fake-engine.ts", import.meta.url).href)};
    const run = async (ctx) => {
      ctx.run("charge", () => { throw new TerminalError("declined"); }).then(String).then(String);
      await ctx.run("ship", () => {});
    };
    const endpoint = inProcessEndpoint([service("shop", { run })]);
    const end = await new FakeEngine({ endpoint, service: "shop", handler: "run", start: { endsCalls: true } }).run();
    console.log(end.error?.message);
  `);
  assert.match(stdout, /UnawaitedOperationError: .*"charge"\) had failed/, stderr);
});

test("development reports the failure of an async function, unless the handler awaits that function later", () => {
  const { stdout, stderr } = runNode(`
    import { TerminalError } from ${JSON.stringify(new URL("../errors.ts", import.meta.url).href)};
    import { drive } from ${JSON.stringify(new URL("../testing/drive-handler.ts", import.meta.url).href)};
    for (const name of ["forgotten", "late"]) {
      const { engine, logged } = drive(async (ctx) => {
        const branch = (async () => await ctx.run(name, () => { throw new TerminalError("declined"); }))();
        await ctx.sleep("1s");
        await ctx.sleep("1s");
        if (name === "late") await Promise.allSettled([branch]);
      }, { environment: { isDevelopment: true } });
      await engine.run();
      await new Promise(setImmediate);
      console.log(name, logged.length, ...logged.map(({ message }) => message));
    }
  `);
  assert.match(
    stdout,
    /^forgotten 1 .*failed in a branch that was never awaited .*declined.*\nlate 0\n$/,
    stderr,
  );
});

test("production logs the failure of an async function that is never awaited, live and after a replay", () => {
  const { stdout, stderr } = runNode(`
    import { TerminalError } from ${JSON.stringify(new URL("../errors.ts", import.meta.url).href)};
    import { drive } from ${JSON.stringify(new URL("../testing/drive-handler.ts", import.meta.url).href)};
    for (const isAwaited of [false, true]) for (const duration of ["1s", "1d"]) {
      const { engine, logged } = drive(async (ctx) => {
        const charge = async () => await ctx.run("charge", () => { throw new TerminalError("declined"); });
        const branches = Array.from({ length: 70 }, charge);
        await ctx.sleep(duration);
        await ctx.sleep(duration);
        for (const branch of branches.slice(isAwaited ? 0 : 2)) try { await branch; } catch {}
      });
      const { kind } = await engine.run(100);
      await new Promise(setImmediate);
      console.log(kind, logged.length, ...logged.map(({ message }) => message));
    }
  `);
  assert.match(stdout, /^(completed 1 .*never awaited .*declined.*\n){2}(completed 0\n){2}$/, stderr);
});

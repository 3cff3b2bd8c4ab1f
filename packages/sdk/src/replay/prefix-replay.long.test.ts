/** Replays fixed programs, and random trees of steps, waits and combinators, from every point in their journals. */
import { describe, test } from "node:test";

import * as fc from "fast-check";

import type { Context } from "../context.ts";
import { TerminalError } from "../errors.ts";
import { service } from "../services/service.ts";
import { CANCEL, signal } from "../testing/messages.ts";
import { optionsFor, replayAllPrefixes } from "../testing/prefix-replay.ts";
import { echo, replayPrograms } from "../testing/replay-programs.ts";

const PROGRAMS = 250;
const ORDERS_PER_PROGRAM = 40;

const LEAVES = [
  "step",
  "fails",
  "flaky",
  "undone",
  "sleep",
  "call",
  "send",
  "awakeable",
  "microtasks",
] as const;
type Leaf = { readonly kind: (typeof LEAVES)[number] };
type Branch = {
  readonly kind: "seq" | "all" | "race" | "any" | "settled" | "caught";
  readonly children: readonly Tree[];
};
type Tree = Leaf | Branch;

const leaf: fc.Arbitrary<Leaf> = fc.record({ kind: fc.constantFrom("step", ...LEAVES) });

const tree: fc.Arbitrary<Tree> = fc.letrec<{ tree: Tree }>((tie) => ({
  tree: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    leaf,
    fc.record({
      kind: fc.constantFrom("seq", "seq", "all", "race", "any", "settled", "caught"),
      children: fc.array(tie("tree"), { minLength: 1, maxLength: 4 }),
    }),
  ),
})).tree;

/** Runs a tree. The returned string records the order of events, so that any difference is visible. */
async function run(ctx: Context, node: Tree, path: string): Promise<string> {
  switch (node.kind) {
    case "step":
      return ctx.run(path, async () => path);
    case "fails":
      return ctx.run(path, () => Promise.reject<string>(new TerminalError(path)));
    case "flaky":
      return ctx.run(path, ({ attempt }) => flaky(attempt), { retry: { attempts: 5 } });
    case "undone":
      return ctx.run(path, () => path, { undo: (result) => `undo ${result}` });
    case "sleep":
      await ctx.sleep("1s", path);
      return path;
    case "call":
      return ctx.call(echo.back, path);
    case "send":
      return (await ctx.send(echo.back, path)).invocationId;
    case "awakeable":
      return ctx.awakeable<string>().promise;
    case "microtasks":
      for (let index = 0; index < 5; index++) await Promise.resolve();
      return path;
    default:
      return combine(ctx, node, path);
  }
}

async function combine(ctx: Context, { kind, children }: Branch, path: string): Promise<string> {
  const start = (): Array<Promise<string>> =>
    children.map((child, index) => run(ctx, child, `${path}.${index}`));
  switch (kind) {
    case "seq": {
      let text = "";
      for (const [index, child] of children.entries()) text += await run(ctx, child, `${path}.${index}`);
      return text;
    }
    case "all":
      return (await Promise.all(start())).join("+");
    case "race":
      return Promise.race(start());
    case "any":
      try {
        return await Promise.any(start());
      } catch (error) {
        if (error instanceof AggregateError) throw new TerminalError(`none of ${path}`);
        throw error;
      }
    case "settled":
      return (await Promise.allSettled(start())).map(({ status }) => status).join("|");
    case "caught":
      try {
        return (await Promise.all(start())).join("+");
      } catch (error) {
        if (!(error instanceof TerminalError)) throw error;
        return `caught ${error.name} ${error.message}`;
      }
  }
}

function flaky(attempt: number): string {
  if (attempt < 3) throw new Error(`failed execution ${attempt}`);
  return "at last";
}

function awakeables(node: Tree): number {
  if (!("children" in node)) return node.kind === "awakeable" ? 1 : 0;
  return node.children.reduce((sum, child) => sum + awakeables(child), 0);
}

test("random programs reach the same outcome when replayed from any point in their journals", async () => {
  await fc.assert(
    fc.asyncProperty(
      tree,
      fc.iterator(fc.nat({ max: 9 }), { minLength: Infinity }),
      fc.record({ inBatches: fc.boolean(), cancelled: fc.boolean(), parks: fc.boolean() }),
      async (program, choices, { inBatches, cancelled, parks }) => {
        const definition = service("program", { run: (ctx) => run(ctx, program, "p") });
        const signals = Array.from({ length: awakeables(program) }, (_, index) =>
          signal(17 + index, `awake ${index}`),
        );
        if (cancelled) signals.push(CANCEL);
        const options = optionsFor(
          {
            name: "random",
            definition,
            service: "program",
            handler: "run",
            signals,
          },
          parks ? 0 : undefined,
        );
        await replayAllPrefixes({ ...options, inBatches }, choices);
      },
    ),
    { numRuns: PROGRAMS, seed: 20_301 },
  );
});

describe("a replay from any point of the journal", () => {
  for (const program of replayPrograms) {
    test(program.name, async () => {
      await fc.assert(
        fc.asyncProperty(
          fc.iterator(fc.nat({ max: 9 }), { minLength: Infinity }),
          fc.boolean(),
          (choices, inBatches) => replayAllPrefixes({ ...optionsFor(program), inBatches }, choices),
        ),
        { numRuns: ORDERS_PER_PROGRAM, seed: 4711 },
      );
    });
  }
});

/** Scenarios for steps, retries, compensation, transactions and replay. */
import { once } from "node:events";
import { DatabaseSync } from "node:sqlite";

import {
  handler,
  object,
  OutcomeUnknownError,
  registerErrorClass,
  RetryableError,
  StepExhaustedError,
  TerminalError,
  transaction,
  type Context,
  type Servable,
  type StepContext,
} from "@holdfast/sdk";

import { inHandler, outcomeOf, text, type Scenario } from "./scenario.ts";

class DeclinedError extends TerminalError {}
registerErrorClass(DeclinedError);

/** The side effects of steps, by key. */
const effects = new Map<string, unknown[]>();
const database = new DatabaseSync(":memory:");
database.exec("CREATE TABLE payments (account TEXT)");

function record({ key }: Context, effect: unknown): void {
  effects.set(key, [...(effects.get(key) ?? []), effect]);
}

function loseConnection(): never {
  throw new Error("The connection was lost");
}

const VALUES = [1n, new Date(5), new Map([["a", new Set([NaN])]]), Uint8Array.of(0, 255), undefined, "😀"];

const orders = object("orders", {
  echo: async (ctx, values: typeof VALUES) => ctx.run("copy", () => values),
  replay: async (ctx) => {
    const drawn = [ctx.random("random"), ctx.uuid("uuid"), await ctx.date.now(), ctx.since("change")].join();
    const recorded = await ctx.run("record", () => (record(ctx, "executed"), drawn));
    await transaction(ctx, database, "pay", (tx) => {
      tx.prepare("INSERT INTO payments VALUES (?)").run(ctx.key);
    });
    const isAborted = await ctx.run("fail once", () => {
      if (ctx.attempt === 1) throw new RetryableError("Not yet", { retryAfter: "1ms" });
      return ctx.abortSignal.aborted;
    });
    return { isStable: drawn === recorded, isAborted, isChanged: ctx.since("change") };
  },
  book: handler({ undoIfUnknown: false }, async (ctx) => {
    await ctx.run("flight", () => "F1", { undo: (id) => record(ctx, `undo ${id}`) });
    await ctx.run("hotel", () => "H1", { undo: { run: (id) => record(ctx, `undo ${id}`) } });
    const undo = (): void => record(ctx, "undo car");
    await outcomeOf(ctx.run("car", loseConnection, { retry: { attempts: 1 }, undo, undoIfUnknown: true }));
    throw new DeclinedError("Declined", { code: "declined", status: 402, data: { cents: 5n } });
  }),
  reserve: async (_ctx, item: string) => `${item} reservation`,
  release: async (ctx, reservation: string) => ctx.run("release", () => record(ctx, `undo ${reservation}`)),
  exhaust: handler(
    { retry: { attempts: 3, initial: "1ms", max: "2ms", whenExhausted: "kill" } },
    async (ctx) => {
      record(ctx, ctx.attempt);
      loseConnection();
    },
  ),
});

const trips = object(
  "trips",
  { cancellation: "strict" },
  {
    plan: async (ctx, peer: string) => {
      const reserve = (item: string): Promise<string> =>
        ctx.call(orders.reserve, peer, item, { undo: (id, call) => call(orders.release, peer, id) });
      await reserve("flight");
      ctx.discardUndos();
      await reserve("hotel");
      await ctx.run("car", (step) => once(step.signal, "abort").then(() => step.idempotencyKey), {
        timeout: "10ms",
        retry: { attempts: 1 },
        undo: (lateResult, step) => {
          record(ctx, lateResult === step.stepKey);
          throw new OutcomeUnknownError();
        },
      });
    },
    cancel: handler(
      { concurrentUndos: true, retry: { initial: "1ms", max: "2ms" } },
      async (ctx, peer: string) => {
        const book = (name: string, mayUndo = (): boolean => true): Promise<string> =>
          ctx.run(name, () => name, {
            undo: () => (mayUndo() ? record(ctx, `undo ${name}`) : loseConnection()),
          });
        await book("visa");
        await ctx.pointOfNoReturn((c) => c.run("submit", () => {}));
        await book("trip");
        await Promise.all([
          ctx.call(orders.reserve, peer, "flight", { undo: (id, call) => call(orders.release, peer, id) }),
          book("hotel", () => effects.has(peer)),
          book("car", () => effects.get(ctx.key)?.includes("undo hotel") === true),
        ]);
        throw new DeclinedError("Declined", { code: "declined" });
      },
    ),
  },
);

export const services: readonly Servable[] = [orders, trips];

export const scenarios: readonly Scenario[] = [
  inHandler("values keep their types", (ctx, peer) => ctx.call(orders.echo, peer, VALUES), VALUES),
  inHandler(
    "a replay repeats no step or transaction",
    async (ctx, peer) => [
      await ctx.call(orders.replay, peer),
      effects.get(peer),
      database.prepare("SELECT * FROM payments WHERE account = ?").all(peer).length,
    ],
    [{ isStable: true, isAborted: false, isChanged: true }, ["executed"], 1],
  ),
  inHandler(
    "a retried step keeps its key and gets a higher token",
    async (ctx) => {
      const execute = (step: StepContext): string => {
        record(ctx, [step.idempotencyKey, step.fencingToken]);
        return step.attempt === 1 ? loseConnection() : `attempt ${step.attempt}`;
      };
      const result = await ctx.run("charge", execute, {
        retry: { attempts: 2, initial: "1ms", factor: 2, max: "5ms" },
        output: text,
        repeatable: true,
      });
      const [first, second] = effects.get(ctx.key) as [[string, number], [string, number]];
      return [result, first[0] === second[0], first[1] < second[1]];
    },
    ["attempt 2", true, true],
  ),
  inHandler(
    "steps time out or run at most once",
    async (ctx) => [
      await ctx
        .run("hang", async (step) => void (await once(step.signal, "abort")), {
          timeout: "10ms",
          stopTimeout: "1m",
          retry: { attempts: 1 },
        })
        .catch((error: unknown) => error instanceof StepExhaustedError),
      await outcomeOf(ctx.run("mail", loseConnection, { atMostOnce: true })),
    ],
    [true, { failed: "step-outcome-unknown" }],
  ),
  inHandler(
    "a failure undoes the steps and reaches the caller",
    async (ctx, peer) => [
      await ctx
        .call(orders.book, peer)
        .catch((error: unknown) => error instanceof DeclinedError && [error.code, error.status, error.data]),
      effects.get(peer),
    ],
    [
      ["declined", 402, { cents: 5n }],
      ["undo car", "undo H1", "undo F1"],
    ],
  ),
  inHandler(
    "a failure undoes the calls and late results that follow a discard",
    async (ctx, peer) => [
      await ctx
        .call(trips.plan, ctx.key, peer)
        .catch((error: unknown) => String(error).includes('"car" may have taken effect')),
      effects.get(ctx.key),
      effects.get(peer),
    ],
    [true, [true], ["undo hotel reservation"]],
  ),
  inHandler(
    "a retrying undo blocks only the undos of earlier work",
    async (ctx, peer) => [await outcomeOf(ctx.call(trips.cancel, ctx.key, peer)), effects.get(ctx.key)],
    [{ failed: "declined" }, ["undo hotel", "undo car", "undo trip"]],
  ),
  inHandler(
    "exhausted retries kill the callee",
    async (ctx, peer) => [await outcomeOf(ctx.call(orders.exhaust, peer)), effects.get(peer)],
    [{ failed: 500 }, [1, 2, 3]],
  ),
];

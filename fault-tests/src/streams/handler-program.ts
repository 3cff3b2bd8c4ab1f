/** Serves handlers that write streams and lists, and that send and receive events. Usage: `handler-program.ts PORT LEDGER HOST`. */
import { randomInt, randomUUID } from "node:crypto";
import { openSync, writeSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import { handler, object, serve, service, TerminalError, workflow, type Context } from "@holdfast/sdk";

import {
  historyOf,
  labelsOf,
  LAST_LABEL,
  opened,
  streamsOf,
  tick,
  type Item,
  type LedgerLine,
  type OutputPart,
  type Subscriber,
  type TurnResult,
  type WaiterInput,
} from "./program-contract.ts";

const FAILURE_PERCENT = 25;
const ITEMS_MAX = 8;
/** The SDK collects items for about 20 ms, so the items of one execution are usually sent in several messages. */
const PAUSE_MS_MAX = 25;

const [port = "0", ledger = "", host = "127.0.0.1"] = process.argv.slice(2);
const file = openSync(ledger, "a");

function record(line: LedgerLine): void {
  writeSync(file, `${JSON.stringify(line)}\n`);
}

function failSometimes(): void {
  if (randomInt(100) < FAILURE_PERCENT) throw new Error("an injected failure");
}

/** Returns the ID of the recorded execution. A failure of `left` is retried in the attempt, and the others end the attempt. */
function writeInStep(ctx: Context, key: string, turn: string, part: OutputPart): Promise<string> {
  return ctx.run(
    part,
    async (step) => {
      const execution = randomUUID();
      const count = randomInt(1, ITEMS_MAX + 1);
      const items = Array.from({ length: count }, (_, index): Item => ({ turn, part, execution, index }));
      for (const item of items) {
        await wait(randomInt(PAUSE_MS_MAX));
        for (const name of streamsOf(key)) step.stream(name).write(item);
      }
      if (part === "doomed") throw new TerminalError("an injected failure");
      failSometimes();
      record({ kind: "wrote", execution, items });
      return execution;
    },
    part === "left" ? { retry: { initial: "5ms", max: "20ms" } } : {},
  );
}

async function receive(ctx: Context, subscriber: Subscriber, labels: readonly string[]): Promise<void> {
  const receipt = await ctx.run("receipt", () => (failSometimes(), randomUUID()));
  record({ kind: "received", subscriber, key: ctx.events[0]?.key ?? "", receipt, labels });
}

const chat = object("chat", {
  turn: async (ctx, turn: string): Promise<TurnResult> => {
    const { key } = ctx;
    const write = (part: OutputPart): void => {
      for (const name of streamsOf(key))
        ctx.stream<Item>(name).write({ turn, part, execution: "", index: 0 });
    };
    const [question, response] = historyOf(turn);
    const [withoutId, withId] = labelsOf(turn);
    const list = ctx.state.list<string>("history");
    const history = await list.read();
    list.append(question);
    write("open");
    ctx.emit(tick, withoutId, { key });
    ctx.emit(opened, withoutId, { key: withoutId });
    const both = await Promise.all([
      writeInStep(ctx, key, turn, "left"),
      writeInStep(ctx, key, turn, "right"),
    ]);
    ctx.emit(tick, withId, { key, id: withId });
    await writeInStep(ctx, key, turn, "doomed").catch((error: unknown) => {
      if (!(error instanceof TerminalError)) throw error;
    });
    const final = await writeInStep(ctx, key, turn, "final");
    ctx.emit(tick, withId, { key, id: withId });
    ctx.emit(opened, withId, { key: withId });
    list.append(response);
    write("close");
    return { executions: [...both, final], history };
  },
  history: (ctx) => ctx.state.list<string>("history").read(),
});

const plain = service("plain", {
  take: handler({ on: tick }, (ctx: Context, label) => receive(ctx, "plain", [label])),
});

const inbox = object("inbox", {
  take: handler({ on: tick }, async (ctx, label) => {
    ctx.state.list<string>("labels").append(label);
    await receive(ctx, "object", [label]);
  }),
  labels: (ctx) => ctx.state.list<string>("labels").read(),
});

const batches = object("batches", {
  take: handler({ on: tick, batch: { size: 3, within: "200ms" } }, (ctx: Context, labels) =>
    receive(ctx, "batch", labels),
  ),
});

const flow = workflow("flow", { on: opened }, (ctx, label) => receive(ctx, "workflow", [label]));

const waiter = service("waiter", {
  /** With `hasTimeout`, the timeouts race with the events. */
  collect: async (ctx, { key, hasTimeout }: WaiterInput): Promise<string[]> => {
    const labels: string[] = [];
    while (labels.at(-1) !== LAST_LABEL) {
      if (hasTimeout) {
        const result = await ctx.waitFor(tick, key, { timeout: "150ms" });
        if (result.ok) labels.push(result.value);
      } else {
        labels.push(await ctx.waitFor(tick, key));
      }
    }
    return labels;
  },
});

const services = [chat, plain, inbox, batches, flow, waiter];
const endpoint = await serve({ services, host, port: Number(port), log: () => {} });
console.log(`listening ${endpoint.port}`);

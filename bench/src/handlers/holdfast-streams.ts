/** Serves the handlers of the `streams` and `chat` scenarios. */
import { randomBytes } from "node:crypto";
import { setImmediate as nextTick, setTimeout as wait } from "node:timers/promises";

import { object, serve, service } from "@holdfast/sdk";

import { monotonicMicros } from "../machine/monotonic-clock.ts";

/** The input of `feed/write`. All `streams` writers of a `run` start together. */
export type Feed = {
  readonly run: string;
  readonly stream: number;
  readonly streams: number;
  readonly items: number;
  readonly intervalMs: number;
};

/** The output of `chat/turn`: the size of the history that the turn has read. */
export type History = { readonly messages: number; readonly bytes: number };

type Message = { readonly role: "user" | "assistant"; readonly text: string };

const TOKENS = 200;
/** 20 characters in Base64. Random text keeps compression from reducing the measured sizes. */
const TOKEN_RANDOM_BYTES = 15;

process.on("disconnect", () => process.exit());

type Write = (index: number) => void;

const runs = new Map<string, PromiseWithResolvers<number> & { writes: Write[] }>();

/**
 * Calls `write` for each item, starting when all writers of the run have arrived. Resolves with the longest time by which a
 * write of the run was behind its schedule, in milliseconds.
 */
function writeOnSchedule(feed: Feed, write: Write): Promise<number> {
  const run = runs.get(feed.run) ?? { ...Promise.withResolvers<number>(), writes: [] };
  runs.set(feed.run, run);
  if (run.writes.push(write) === feed.streams) run.resolve(pace(feed, run.writes));
  return run.promise;
}

/** Spreads the writers evenly over one interval. They share a timer, because the server needs the CPU time of the machine. */
async function pace({ streams, items, intervalMs }: Feed, writes: readonly Write[]): Promise<number> {
  const startAt = performance.now();
  let [now, lagMs] = [startAt, 0];
  for (let slot = 0; slot < streams * items; slot++) {
    const dueAt = startAt + (slot * intervalMs) / streams;
    for (; now < dueAt; now = performance.now()) await wait(1);
    lagMs = Math.max(lagMs, now - dueAt);
    writes[slot % streams]?.(Math.floor(slot / streams));
  }
  return lagMs;
}

function token(): string {
  return randomBytes(TOKEN_RANDOM_BYTES).toString("base64");
}

const feed = service("feed", {
  write: (ctx, input: Feed) =>
    ctx.run("write", (step) => {
      const writer = step.stream(`${input.run}${input.stream}`);
      const text = token();
      return writeOnSchedule(input, (index) => writer.write({ index, writtenAt: monotonicMicros(), text }));
    }),
});

const chat = object("chat", {
  turn: async (ctx, question: string): Promise<History> => {
    const history = ctx.state.list<Message>("history");
    const messages = await history.read();
    const answer = await ctx.run("answer", async (step) => {
      const tokens = Array.from({ length: TOKENS }, token);
      for (const each of tokens) {
        step.stream(ctx.key).write(each);
        await nextTick();
      }
      return tokens.join("");
    });
    history.append({ role: "user", text: question }, { role: "assistant", text: answer });
    return { messages: messages.length, bytes: messages.reduce((sum, { text }) => sum + text.length, 0) };
  },
});

const endpoint = await serve({ services: [feed, chat], port: 0 });
process.send?.({ url: endpoint.url, controlPort: 0 });

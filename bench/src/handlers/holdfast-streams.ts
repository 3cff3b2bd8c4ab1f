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

const gates = new Map<string, PromiseWithResolvers<number> & { arrivals: number }>();

/** Resolves with the time at which the last writer of the run arrived. */
function allStarted({ run, streams }: Feed): Promise<number> {
  const gate = gates.get(run) ?? { ...Promise.withResolvers<number>(), arrivals: 0 };
  gates.set(run, gate);
  if (++gate.arrivals === streams) gate.resolve(performance.now());
  return gate.promise;
}

function token(): string {
  return randomBytes(TOKEN_RANDOM_BYTES).toString("base64");
}

const feed = service("feed", {
  /** Returns the longest time by which a write was behind its schedule, in milliseconds. */
  write: (ctx, input: Feed) =>
    ctx.run("write", async (step) => {
      const { run, stream, streams, items, intervalMs } = input;
      const writer = step.stream(`${run}${stream}`);
      const text = token();
      // The writers are spread evenly over one interval.
      const startAt = (await allStarted(input)) + (intervalMs * stream) / streams;
      let lagMs = 0;
      for (let index = 0; index < items; index++) {
        const dueAt = startAt + index * intervalMs;
        await wait(Math.max(1, Math.round(dueAt - performance.now())));
        lagMs = Math.max(lagMs, performance.now() - dueAt);
        writer.write({ index, writtenAt: monotonicMicros(), text });
      }
      return lagMs;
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

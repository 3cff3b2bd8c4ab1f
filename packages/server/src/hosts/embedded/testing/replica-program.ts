/** A replica for the failover tests. It increments a counter from several loops, and prints what happens. */

import { once } from "node:events";

import { object } from "@holdfast/sdk";
import { BUSY_MACHINE_LIMITS } from "@holdfast/testkit";

import { Holdfast } from "../holdfast.ts";

const [dir = "", log = ""] = process.argv.slice(2);
const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
});

const engine = await Holdfast.open({
  dir,
  services: [counter],
  // No completed invocation remains, so only the log can tell whether a call has run.
  settings: { journalRetentionMs: 0 },
  limits: BUSY_MACHINE_LIMITS,
  cluster: {
    log,
    takeOverAfter: "3s",
    onLeader: ({ epoch }) => console.log(`leader ${epoch}`),
    onLeadershipLost: () => console.log("lost"),
  },
});
console.log("open");
await once(process, "message");
const stopped = new AbortController();
process.once("message", () => stopped.abort());
const loops = Array.from({ length: 8 }, async (_, loop) => {
  // Each loop has its own key, so a lost or repeated call changes the next total.
  for (let expected = 1; !stopped.signal.aborted; expected++) {
    const total = await engine.call(counter.add, `${dir}/${loop}`);
    if (total !== expected) throw new Error(`Expected ${expected}, but the counter is at ${total}`);
    if (expected % 5 === 0) console.log(`loop ${loop} works in epoch ${engine.cluster?.leader?.epoch}`);
  }
});
await Promise.all(loops);
await engine.close();
process.disconnect?.();

/** Tests that a full journal never causes a step to run twice and still leaves room to undo the steps. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { object, TerminalError } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { waitTicks } from "../processor/testing/partition-harness.ts";
import { inProcess, overRequests, overSocket, SessionWorld, settle } from "./testing/session-harness.ts";

const WIRES = { "in process": inProcess, "over a socket": overSocket, "by requests": overRequests("2") };
const LIMITS = { entries: { journalEntriesMax: 20 }, bytes: { journalBytesMax: 2_000 } };

function seats() {
  const booked: string[] = [];
  const released: string[] = [];
  const book = (seat: string) => async () => {
    booked.push(seat);
    await waitTicks(seat.startsWith("0") ? 5 : 20);
    return seat.padEnd(240);
  };
  const undo = (seat: string) => ({ undo: () => void released.push(seat) });
  const hall = object("hall", {
    // The steps run in rounds. Otherwise a step's command could be in transit when the last result pauses the invocation,
    // and the engine would not know about that step.
    fill: async (ctx, rows: number) => {
      for (let place = 0; ; place++) {
        await Promise.all(
          Array.from({ length: rows }, (_, row) => {
            const seat = `${row}/${place}`;
            ctx.state.set("last", seat);
            return ctx.run(seat, book(seat), undo(seat));
          }),
        );
      }
    },
    giveUp: async (ctx) => {
      for (const seat of "abcdef") await ctx.run(seat, book(seat), undo(seat));
      throw new TerminalError("sold out");
    },
  });
  return { hall, booked, released };
}

for (const [transport, reach] of Object.entries(WIRES)) {
  for (const [limit, settings] of Object.entries(LIMITS)) {
    describe(`a journal that has reached its limit on ${limit}, ${transport}`, () => {
      for (const rows of [1, 3]) {
        it(`repeats no step on resume and undoes each step once on cancel: ${rows} at a time`, async () => {
          const { hall, booked, released } = seats();
          await using world = await SessionWorld.open(await reach([hall]), { settings });
          const handle = await world.client.send(hall.fill, "opera", rows);
          for (const act of ["resume", "resume", "cancel"] as const) {
            await until(() => world.status(handle.invocationId) === "paused");
            assert.match(world.reason(handle.invocationId), /^journal-too-long/);
            await handle[act]();
          }
          await assert.rejects(handle.attach(), { status: 409 });
          assert.ok(booked.length < 40, `${booked.length} steps`);
          for (const seats of [booked, released]) assert.deepEqual(seats, [...new Set(seats)]);
          assert.deepEqual(
            booked.filter((seat) => !released.includes(seat)),
            [],
          );
        });
      }

      it("lets the undo finish if the limit is reached while undoing after a failure", async () => {
        const { hall, released } = seats();
        await using world = await SessionWorld.open(await reach([hall]), { settings });
        const handle = await world.client.send(hall.giveUp, "opera");
        await assert.rejects(handle.attach(), { message: "sold out" });
        const { journalLength, journalBytes } = world.engine.tables.invocations.get(handle.invocationId);
        assert.ok(
          journalLength > LIMITS.entries.journalEntriesMax && journalBytes > LIMITS.bytes.journalBytesMax,
        );
        assert.equal(released.join(""), "fedcba");
      });
    });
  }
}

it("no new step starts while a full journal waits for a slow step", async () => {
  const slow = new Gate();
  let begun = 0;
  const hall = object("hall", {
    fill: async (ctx) => {
      void ctx.run("slow", () => slow.pass());
      for (;;) await ctx.run("quick", () => void (begun += 1));
    },
  });
  await using world = await SessionWorld.open(await inProcess([hall]), { settings: LIMITS.entries });
  const { invocationId } = await world.client.send(hall.fill, "opera");
  // The tenth step is the first to exceed the limit.
  await until(() => begun >= 10);
  await settle();
  slow.open();
  await until(() => world.status(invocationId) === "paused");
  assert.equal(begun, 10);
});

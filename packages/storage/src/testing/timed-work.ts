/**
 * Defines the services of `golden-timed-work.test.ts`. This file is also the program that wrote the test's data directory,
 * using the last release with format 6:
 *
 *     node_modules/.bin/node packages/storage/src/testing/timed-work.ts DIR
 *
 * The directory holds the same work twice: once in the checkpoint, and once only in the log after the checkpoint. It
 * contains journals of these handlers, so the handlers' commands must not change.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";

import { handler, object, service } from "@holdfast/sdk";
import { Engine, LocalClient } from "@holdfast/server";
import { createInProcessEndpoints, VirtualClock } from "@holdfast/server/internals";

import { openDataDirectory } from "../data-directory.ts";

export const PLACES = ["checkpoint", "log"] as const;
const MINUTE = 60_000;
/** A Tuesday. The work in the checkpoint starts at this time, and the work in the log three minutes later. */
const STARTED_AT = Date.parse("2030-01-01T00:00:30Z");
export const STOPPED_AT = STARTED_AT + 6 * MINUTE;

/** Schedules whose expressions a later parser may reject or read differently. */
export const EXPRESSIONS = {
  "six-fields": { cron: "0 12 * * ? *" },
  "day-step": { cron: "0 6 */2 * MON" },
  "upper-case": { every: "1M" },
  abbreviation: { cron: "0 9 * * *", zone: "EST" },
} as const;

/** Defines the services. Executed steps are appended to `steps`. If `isDown` is true, cleanup fails. */
function servicesOf(steps: string[], isDown: boolean) {
  const note = (step: string) => (): void => void steps.push(step);
  const jobs = service("jobs", {
    declared: handler({ schedule: { cron: "*/2 * * * *", zone: "Europe/Berlin" } }, (ctx) =>
      ctx.run("note", note(`declared ${ctx.schedule?.due.toISOString()}`)),
    ),
    work: async (ctx, sleepMs?: number) => {
      await ctx.run("note", note(`${ctx.schedule?.name} ${ctx.schedule?.due.toISOString()}`));
      if (sleepMs !== undefined) await ctx.sleep(sleepMs);
    },
  });
  const mail = service("mail", { send: (ctx, name: string) => ctx.run("note", note(name)) });
  const rooms = object("rooms", {
    hold: async (ctx, failing: "step" | "handler") => {
      try {
        await ctx.sleep("30d");
      } finally {
        if (isDown && failing === "handler") requireUp();
        await ctx.run("release", () => (isDown ? requireUp() : note(`release ${ctx.key}`)()));
      }
    },
    enter: (ctx) => ctx.run("note", note(`enter ${ctx.key}`)),
  });
  return { jobs, mail, rooms };
}

function requireUp(): never {
  throw new Error("The booking system is down");
}

export async function openAt(path: string, at: number, { isDown = false } = {}) {
  const steps: string[] = [];
  const services = servicesOf(steps, isDown);
  return { ...services, steps, ...(await openServices(path, at, Object.values(services))) };
}

/** Opens a data directory with a virtual clock. Disposing of the result stops the engine without a checkpoint, like a crash. */
export async function openServices(
  path: string,
  at: number,
  services: Parameters<typeof createInProcessEndpoints>[0],
) {
  const clock = new VirtualClock(at);
  const directory = await openDataDirectory(path, { segmentBytes: 16 * 1024 });
  const engine = await Engine.open({
    clock,
    log: directory.log,
    store: directory.store,
    endpoints: createInProcessEndpoints(services, { clock, log: () => {} }),
    checkpoints: { intervalMs: 1_000 * MINUTE },
    onFailed: (reason) => {
      throw reason;
    },
    onWarning: console.warn,
  });
  const settle = async (): Promise<void> => {
    for (let quietTicks = 0; quietTicks < 3;) {
      const { progress } = engine;
      await setImmediate();
      quietTicks = engine.isQuiet && engine.progress === progress ? quietTicks + 1 : 0;
    }
  };
  return {
    engine,
    client: new LocalClient(engine),
    async advance(ms: number): Promise<void> {
      const until = clock.now() + ms;
      do await settle();
      while (clock.step(until));
    },
    async [Symbol.asyncDispose](): Promise<void> {
      engine.abandon();
      await directory.close();
    },
  };
}

type Opened = Awaited<ReturnType<typeof openAt>>;

/** Starts the invocations and schedules for one of `PLACES`. This takes three minutes of virtual time. */
async function startWork({ client, jobs, mail, rooms, advance }: Opened, place: string): Promise<void> {
  for (const [name, options] of Object.entries(EXPRESSIONS))
    await client.schedules.create(`${place}.${name}`, jobs.work, options);
  await client.schedules.create(`${place}.backfill`, jobs.work, { cron: "0 3 * * *", input: 8 * MINUTE });
  await client.schedules.backfill(`${place}.backfill`, {
    from: "2029-12-29T00:00:00Z",
    to: "2029-12-31T12:00:00Z",
  });

  await client.setLimitRules({ [place]: { rate: "1/8m" } });
  for (const [name, options] of [
    ["first", {}],
    ["plain", {}],
    ["urgent", { priority: 5 }],
    ["expiring", { expireAfter: "10m" }],
  ] as const)
    await client.send(mail.send, `${place} rate ${name}`, { scope: place, ...options });

  const debounced = { debounce: "8m", debounceMax: "9m", group: place };
  const delayed = { delay: "9m", debounce: "1m", debounceMax: "2m", group: `${place} delayed` };
  for (const version of ["old", "new"]) {
    await client.send(mail.send, `${place} debounced ${version}`, debounced);
    await client.send(mail.send, `${place} delayed ${version}`, delayed);
    await advance(MINUTE);
  }

  // Both `hold` invocations are cancelled and then back off, because their cleanup fails. A second call is queued for each
  // key.
  const held = await client.send(rooms.hold, `${place} cancelled`, "handler");
  await client.send(rooms.enter, `${place} cancelled`);
  await client.send(rooms.hold, `${place} replaced`, "step", { singleton: "replace" });
  await advance(MINUTE - 5_000);
  await held.cancel();
  await client.send(rooms.hold, `${place} replaced`, "step", { singleton: "replace" });
  await advance(5_000);
}

async function writeDirectory(path: string): Promise<void> {
  {
    await using opened = await openAt(path, STARTED_AT, { isDown: true });
    await startWork(opened, "checkpoint");
    await opened.engine.checkpoint();
    await startWork(opened, "log");
  }
  for (const name of ["lock.db", "lock.json", "checkpoint.db-shm", "checkpoint.db-wal", "running"])
    rmSync(join(path, name), { force: true });
}

if (import.meta.main) await writeDirectory(process.argv[2] ?? "");

/**
 * Defines the services of `golden-routing-history.test.ts`. This file is also the program that wrote the test's data directory
 * in format 10:
 *
 *     node_modules/.bin/node packages/storage/src/testing/routing-history.ts DIR
 *
 * The directory holds the same history twice: once in the checkpoint, and once only in the log after it. It contains journals
 * of these handlers, so the handlers' commands must not change.
 */
import assert from "node:assert/strict";
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";

import { event, handler, object, service, TerminalError } from "@holdfast/sdk";

import { openServices, PLACES } from "./timed-work.ts";

const WRITTEN_AT = Date.parse("2030-01-01T00:00:00Z");

/** Executed steps are appended to `steps`. While `payments.isDown` is set, a charge fails. */
function servicesOf(place: string, steps: string[], payments: { isDown: boolean }) {
  const note = (step: string) => (): void => void steps.push(`${place} ${step}`);
  const subscriber = (name: string) =>
    service(`${place}_${name}`, { on: handler({ on: event(place) }, (ctx) => ctx.run("note", note(name))) });
  return {
    shop: subscriber("shop"),
    wallet: subscriber("wallet"),
    coupons: subscriber("coupons"),
    carts: object(`${place}_carts`, {
      fill: async (ctx) => ctx.state.set("item", 1),
      clear: async (ctx) => ctx.state.clear("item"),
    }),
    orders: service(`${place}_orders`, {
      place: async (ctx) => {
        await ctx.run("reserve", note("reserve"));
        await ctx.run("charge", () => {
          if (payments.isDown) throw new TerminalError("declined");
        });
        await ctx.sleep("1h");
        await ctx.run("ship", note("ship"));
        return "shipped";
      },
    }),
  };
}

export async function openHistory(path: string) {
  const steps: string[] = [];
  const payments = { isDown: false };
  const places = PLACES.map((place) => ({ place, services: servicesOf(place, steps, payments) }));
  const all = places.flatMap(({ services }) => Object.values(services));
  return { steps, payments, places, ...(await openServices(path, WRITTEN_AT, all)) };
}

type Opened = Awaited<ReturnType<typeof openHistory>>;

/** Declares a rename in one registration and drops it in the next, so that only the stored fact remains. */
async function renameAndStop({ engine }: Opened, place: string): Promise<void> {
  const [row] = engine.tables.deploymentRows();
  assert.ok(row);
  const { id, url, manifest, metadata, headers } = row;
  const renamed = manifest.services.map((each) =>
    each.name === `${place}_shop`
      ? { ...each, handlers: each.handlers.map((own) => ({ ...own, renamedFrom: [`${place}_store/on`] })) }
      : each,
  );
  const trigger = (name: string) =>
    ({ kind: "event", name: place, service: `${place}_${name}`, handler: "on" }) as const;
  const stop = { ...trigger("wallet"), duplicateOf: trigger("shop"), rolledBackFrom: ["dp_later"] };
  const stops = [...engine.tables.routingFacts.stopped, stop];
  const registration = { id, url, metadata, headers, force: true, breaking: true, dryRun: false };
  for (const services of [renamed, manifest.services])
    await engine.propose({
      kind: "register-deployment",
      ...registration,
      manifest: { ...manifest, services },
      release: { stops },
    });
}

async function writeDirectory(path: string): Promise<void> {
  // A stack trace would store the writer's file paths.
  Error.stackTraceLimit = 0;
  {
    await using opened = await openHistory(path);
    const { engine, client, payments, advance } = opened;
    for (const {
      place,
      services: { carts, orders },
    } of opened.places) {
      await renameAndStop(opened, place);
      await engine.propose({ kind: "retire-service", service: `${place}_coupons`, isRetired: true });
      await client.emit(event(place), 1);
      await client.send(carts.fill, "ada");
      await client.send(carts.clear, "ada");
      payments.isDown = true;
      const order = await client.send(orders.place, undefined, { idempotencyKey: "order" });
      await advance(0);
      payments.isDown = false;
      await order.act("restart", { fromCommand: "failed" });
      await advance(0);
      if (place === "checkpoint") await engine.checkpoint();
    }
  }
  for (const name of globSync(["lock.*", "checkpoint.db-*", "running", "log/*.spare"], { cwd: path }))
    rmSync(join(path, name));
}

if (import.meta.main) await writeDirectory(process.argv[2] ?? "");

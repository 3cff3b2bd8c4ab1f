/**
 * The services for `upgrade.slow.process.test.ts`, and a program that creates the data directory that the test opens. The program
 * kills a server while invocations are running, sleeping, queued and scheduled.
 *
 *     node_modules/.bin/node packages/cli/src/testing/work-under-way.ts DIR
 *
 * To create the directory for a data format, run the program in a checkout of the first version that writes that format.
 * This file must therefore use only APIs that exist in the oldest version. Do not change the handlers, because the existing
 * directories contain their journals.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { object, serve, service } from "@holdfast/sdk";

const KEPT = "36500d";

/** The steps that were executed in this process. */
export const executed: string[] = [];
/** For each shipped order, the idempotency key of its "ship" step and the id of its invocation. */
export const keys = new Map<string, readonly [key: string, invocationId: string]>();
const outside = { ship: async (_order: string): Promise<void> => undefined };

async function charge(order: string): Promise<string> {
  executed.push(`charge ${order}`);
  return `receipt of ${order}`;
}

const shop = object(
  "shop",
  { journalRetention: KEPT, idempotencyRetention: KEPT, inactivityTimeout: 0 },
  {
    order: async (ctx, { order, delivery }: { order: string; delivery?: "30s" }) => {
      const receipt = await ctx.run("charge", () => charge(order));
      if (delivery !== undefined) await ctx.sleep(delivery);
      await ctx.run("ship", async ({ idempotencyKey }) => {
        keys.set(order, [idempotencyKey, ctx.invocationId]);
        executed.push(`ship ${order}`);
        await outside.ship(order);
      });
      return receipt;
    },
  },
);
const reminders = service(
  "reminders",
  { journalRetention: KEPT },
  {
    remind: async (ctx, whom: string) => {
      await ctx.run("remind", async () => void executed.push(`remind ${whom}`));
    },
  },
);
export const services = [shop, reminders];

async function makeDirectory(directory: string): Promise<void> {
  const handlers = await serve({ services, port: 0, log: () => {} });
  const program = fileURLToPath(new URL("../main.ts", import.meta.url));
  const settings = ["checkpoint.interval=500ms", "log.segmentBytes=16KiB"].flatMap((set) => ["--set", set]);
  const ports = ["--ingress-port", "0", "--admin-port", "0"];
  const argv = ["serve", "--json", "--data", directory, "--service-url", handlers.url, ...ports, ...settings];
  const server = spawn(process.execPath, [program, ...argv], { stdio: ["ignore", "pipe", "inherit"] });
  let ingressUrl = "";
  for await (const line of createInterface(server.stdout)) {
    const event = JSON.parse(line) as { event: string; ingressUrl?: string };
    ingressUrl = event.ingressUrl ?? ingressUrl;
    if (event.event === "registered") break;
  }
  const post = async (path: string, body: unknown, headers: Record<string, string> = {}): Promise<void> => {
    const response = await fetch(`${ingressUrl}/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(await response.text());
  };

  await post("shop/grace/order", { order: "done" }, { "idempotency-key": "done" });
  await post("shop/lee/order/send", { order: "asleep", delivery: "30s" });
  await post("reminders/remind/send?delay=30s", "soon");
  await post("reminders/remind/send?delay=3650d", "in ten years");
  outside.ship = () => new Promise(() => {});
  await post("shop/ada/order/send", { order: "half" });
  while (!executed.includes("ship half")) await wait(10);
  // Wait for a checkpoint that covers all of the above, so that the log after the checkpoint contains only the next call. On
  // a busy machine, a checkpoint takes several seconds.
  await wait(10_000);
  await post("shop/ada/order/send", { order: "next" });
  server.kill("SIGKILL");
  await once(server, "exit");
  for (const name of ["lock.db", "lock.db-journal", "lock.json", "identity.pem", "checkpoint.db-shm"])
    rmSync(join(directory, name), { force: true });
  process.exit();
}

if (import.meta.main) await makeDirectory(process.argv[2] ?? "");

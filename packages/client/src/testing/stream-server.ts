/** A real server with handlers that write streams and receive events. */
import { hash } from "node:crypto";
import { join } from "node:path";

import { event, handler, object, serve, service, type Context, type ValueCodec } from "@holdfast/sdk";
import { loadConfig, startServer, type RunningServer } from "@holdfast/server";
import { BUSY_MACHINE_SETTINGS, freePort, TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { connect, type Client, type StreamEvent } from "../index.ts";

export const paid = event("order/paid", {
  schema: z.object({ order: z.string(), at: z.date().optional() }),
  key: ({ order }) => order,
});

export const writer = service("writer", {
  write: async (ctx, { name, items }: { name: string; items: unknown[] }) => {
    for (const item of items) ctx.stream(name).write(item);
  },
  fill: async (ctx, { name, count, bytes }: { name: string; count: number; bytes: number }) => {
    for (let index = 0; index < count; index++) {
      ctx.stream(name, { bytesMax: 64 * 1024 * 1024 }).write(String(index).padEnd(bytes));
      if (index % 64 === 63) await ctx.run("flush", () => {});
    }
  },
  hang: async (ctx, name: string) => {
    if (name !== "") ctx.stream(name).write("started");
    await ctx.sleep("1h");
  },
  wait: async (ctx, order: string) => ctx.waitFor(paid, order),
});

const ledger = object("ledger", {
  book: handler({ on: paid }, async (ctx: Context, payment) => ctx.stream("booked").write(payment)),
});

export type StreamServer = AsyncDisposable & {
  readonly url: string;
  /** Sends the token "backend". */
  readonly client: Client;
  /** All lines that the server has logged. */
  readonly logged: readonly unknown[];
  metric(name: string): Promise<number>;
  /** Restarts the server on the same ports. */
  restart(): Promise<void>;
};

/** The settings for token authentication, in which each caller's token is its name. */
export function tokensFor(...names: readonly string[]): Record<string, unknown> {
  return {
    "ingress.auth": "token",
    "ingress.tokens": names.map((name) => `${name}=${hash("sha256", name)}`),
  };
}

export async function startStreamServer(settings: object = {}, codec?: ValueCodec): Promise<StreamServer> {
  const directory = new TemporaryDirectory();
  const logged: unknown[] = [];
  const ports = { "ingress.port": await freePort(), "admin.port": await freePort() };
  const config = loadConfig({
    arguments: { data: join(directory.path, "data"), ...ports, ...BUSY_MACHINE_SETTINGS, ...settings },
  });
  const start = (): Promise<RunningServer> => startServer({ config, onLog: (line) => logged.push(line) });
  const endpoint = await serve({
    services: [writer, ledger],
    port: 0,
    log: () => {},
    ...(codec && { codec }),
  });
  let server = await start();
  const { ingressUrl: url, adminUrl } = server;
  const client = connect({ url, adminUrl, token: "backend", overloadRetries: 0 });
  await client.admin.deployments.register({ url: endpoint.url });
  return {
    url,
    client,
    logged,
    metric: async (name) => {
      const text = await (await fetch(`${adminUrl}/metrics`, { headers: { connection: "close" } })).text();
      return Number(new RegExp(`^${name} (\\d+)`, "m").exec(text)?.[1]);
    },
    restart: async () => {
      await server.close();
      server = await start();
    },
    [Symbol.asyncDispose]: async () => {
      await server.close();
      await endpoint.close();
    },
  };
}

/** Reads `count` events, or all of them. Shows an item as its value, and any other event as "<type>" or "<outcome>". */
export async function take(events: AsyncIterator<StreamEvent>, count = Infinity): Promise<unknown[]> {
  const shown: unknown[] = [];
  while (shown.length < count) {
    const { done, value } = await events.next();
    if (done === true) break;
    shown.push(
      value.type === "item" ? value.value : `<${value.type === "end" ? value.outcome : value.type}>`,
    );
  }
  return shown;
}

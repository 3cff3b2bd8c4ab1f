/**
 * A small HTTP server that runs alongside the handlers of every contender and reports what the handlers did. Responses alone
 * do not show whether a one-way send was executed or how long a replay took.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { countReceivedBytes } from "./received-bytes.ts";

export interface Control {
  readonly port: number;
  /** Increments the counter `name`. If `key` is given, also counts the distinct keys seen for that name. */
  count(name: string, key?: string): void;
  /** Records a value under `name`, replacing any previous value. */
  note(name: string, value: number | string): void;
}

export async function startControl(): Promise<Control> {
  const counts: Record<string, number> = {};
  const keys = new Map<string, Set<string>>();
  const notes: Record<string, number | string> = {};
  const server = createServer((_request, response) => {
    response.writeHead(200, { "content-type": "application/json" });
    const distinct = Object.fromEntries([...keys].map(([name, seen]) => [name, seen.size]));
    response.end(JSON.stringify({ counts, distinct, notes, receivedBytes: receivedBytes() }));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const receivedBytes = countReceivedBytes(port);
  return {
    port,
    count: (name, key) => {
      counts[name] = (counts[name] ?? 0) + 1;
      if (key === undefined) return;
      const seen = keys.get(name);
      if (seen === undefined) keys.set(name, new Set([key]));
      else seen.add(key);
    },
    note: (name, value) => {
      notes[name] = value;
    },
  };
}

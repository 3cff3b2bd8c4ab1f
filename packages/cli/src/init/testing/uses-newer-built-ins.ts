/** The control for newer-built-ins.ts: one use of each kind that Node 20 lacks. */
import { globSync } from "node:fs";

export const uses = [
  new Set().values().map(String),
  new Set().union(new Set()),
  Array.fromAsync([]),
  WebSocket,
  globSync,
];

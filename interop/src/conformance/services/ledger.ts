/** Accesses the ledger and the gates. Both are files in the directory passed to the program, so they outlive its process. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Context } from "@restatedev/restate-sdk";

function file(name: string): string {
  return join(process.argv[3] ?? "", name);
}

export function note(line: string): void {
  appendFileSync(file("ledger"), `${line}\n`);
}

/** Returns true once the test has created the gate's file. */
export function isOpen(gate: string): boolean {
  return existsSync(file(gate));
}

/** Records an attempt of the invocation. Returns the total number of attempts, including those in earlier processes. */
export function tried(ctx: Context): number {
  note(ctx.request().id);
  return timesTried(ctx);
}

export function timesTried(ctx: Context): number {
  const lines = readFileSync(file("ledger"), "utf8").split("\n");
  return lines.filter((line) => line === ctx.request().id).length;
}

/** The folder that the program is given, with the ledger and the gates. Both outlive its process. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Context } from "@restatedev/restate-sdk";

function file(name: string): string {
  return join(process.argv[3] ?? "", name);
}

export function note(line: string): void {
  appendFileSync(file("ledger"), `${line}\n`);
}

/** True once the test has made the file. */
export function isOpen(gate: string): boolean {
  return existsSync(file(gate));
}

/** Notes that an invocation tries something. Returns how often it has, in this process and in those before. */
export function tried(ctx: Context): number {
  note(ctx.request().id);
  return timesTried(ctx);
}

export function timesTried(ctx: Context): number {
  const lines = readFileSync(file("ledger"), "utf8").split("\n");
  return lines.filter((line) => line === ctx.request().id).length;
}

// What is too slow for every change runs in one of five turns. A file of the phases `build` and `long` belongs to the last turn that
// names the beginning of its path, and to all five if none does. A build and the tests of what it builds share a turn.
//
// The turns should take about the same time: `npm run test:long -- --results FILE` prints what each file takes.

import { spawnSync } from "node:child_process";

import { ROOT } from "../source-files.ts";

export const TURNS: readonly (readonly string[])[] = [
  ["apps/slipway/"],
  [
    "packages/console/",
    "packages/cli/src/proxies.",
    "packages/cli/src/backup-s3.",
    "interop/src/typescript/",
  ],
  ["tools/package/", "packages/server/", "interop/src/go/", "examples/src/go.", "interop/src/python/"],
  [
    "fault-tests/",
    "packages/log-nats/",
    "packages/log-postgres/",
    "packages/storage/",
    "packages/cli/src/cluster.",
    "examples/src/transactions/",
  ],
  [
    "interop/src/java/",
    "interop/src/kotlin/",
    "interop/src/rust/",
    "apps/slipway/demos/kubernetes/",
    "apps/slipway/src/runtimes/kubernetes/",
  ],
];

/** `turn` counts from 1. */
export function isInTurn(path: string, turn: number): boolean {
  const own = TURNS.findLastIndex((beginnings) => beginnings.some((beginning) => path.startsWith(beginning)));
  return own === -1 || own === turn - 1;
}

/** Reads "1" to "5", or "commit": the same commit always has the same turn. Undefined for anything else. */
export function readTurn(text: string): number | undefined {
  if (text === "commit") {
    const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD"], { cwd: ROOT, encoding: "utf8" });
    // An unpacked archive has no commit.
    return status === 0 ? turnOf(stdout) : 1;
  }
  const turn = Number(text);
  return Number.isInteger(turn) && turn >= 1 && turn <= TURNS.length ? turn : undefined;
}

export function turnOf(commit: string): number {
  return (Number.parseInt(commit.slice(0, 8), 16) % TURNS.length) + 1;
}

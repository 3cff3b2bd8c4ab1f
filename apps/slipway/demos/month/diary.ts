/** What the month's programs have noted about themselves. `programs/version.mjs` writes it. */

import { existsSync, readFileSync } from "node:fs";

/** Milliseconds since the epoch. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Entry extends Span {
  /** "worker": one has begun its work. No visitor waits for that, so it takes no time. */
  readonly what: "start" | "stop" | "release" | "worker";
  readonly version: number;
  readonly pid: number;
  /** Its `DATA_DIR`. */
  readonly files: string;
}

/** In the order in which they were written. */
export function readDiary(path: string): readonly Entry[] {
  if (!existsSync(path)) return [];
  // The last line is empty, or is being written.
  const lines = readFileSync(path, "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Entry);
}

/** How much of a wait lies in these spans, ms. Those side by side count once. */
export function covered(spans: readonly Span[], wait: Span): number {
  let [sum, reached] = [0, wait.from];
  for (const { from, to } of spans.toSorted((one, other) => one.from - other.from)) {
    const end = Math.min(to, wait.to);
    sum += Math.max(0, end - Math.max(from, reached));
    reached = Math.max(reached, end);
  }
  return sum;
}

/** The pairs of versions that have run at the same time. A process that was killed counts until its last entry. */
export function overlaps(entries: readonly Entry[]): readonly string[] {
  const lives = [...Map.groupBy(entries, ({ pid, version }) => `${pid} ${version}`).values()].map((own) => ({
    version: own[0]?.version ?? 0,
    from: Math.min(...own.map(({ from }) => from)),
    to: Math.max(...own.map(({ to }) => to)),
  }));
  const pairs = lives.flatMap((one) =>
    lives
      .filter((other) => one.version < other.version && one.from < other.to && other.from < one.to)
      .map((other) => `${one.version} and ${other.version}`),
  );
  return [...new Set(pairs)];
}

/** The calls to an object with many state entries. */
import type { RunningContender } from "../../contenders/contender.ts";
import type { LoadOptions } from "../measure-load.ts";
import { post } from "../post.ts";

export type StateCalls = Pick<LoadOptions, "request" | "expect" | "echoed">;

/** A prime, so that consecutive updates are far apart and visit every entry before they repeat one. */
const STRIDE = 7_919;

export async function fillObject(
  running: Pick<RunningContender, "ingress">,
  key: string,
  entries: number,
): Promise<void> {
  await post(running, `/tenant/${key}/fill`, String(entries));
}

/** Each call reads and writes another entry, and returns the index that the entry contains. */
export function updatesOfOneEntry(key: string, entries: number): StateCalls {
  return {
    request: { method: "POST", path: `/tenant/${key}/update` },
    echoed: Array.from({ length: entries }, (_, call) => String((call * STRIDE) % entries)),
  };
}

/** Each call returns the sum of the indexes in all entries. */
export function readsOfAllEntries(key: string, entries: number): StateCalls {
  return {
    request: { method: "POST", path: `/tenant/${key}/sum` },
    expect: String((entries * (entries - 1)) / 2),
  };
}

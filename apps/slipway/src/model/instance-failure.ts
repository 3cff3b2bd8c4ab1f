import type { InstanceFailure } from "./interfaces/region.ts";

/** Describes an instance's problem. The result completes the sentence "it …". */
export function formatInstanceFailure({ kind, worker }: InstanceFailure): string {
  const words = kind === "start" ? "fails to start" : "keeps crashing";
  return worker === undefined ? words : `has a worker, "${worker}", that ${words}`;
}

import type { InstanceFailure } from "./interfaces/region.ts";

/** Describes an instance's problem. The result completes the sentence "it …". */
export function formatInstanceFailure({ kind, worker }: InstanceFailure): string {
  const text = kind === "start" ? "fails to start" : "keeps crashing";
  return worker === undefined ? text : `has a worker, "${worker}", that ${text}`;
}

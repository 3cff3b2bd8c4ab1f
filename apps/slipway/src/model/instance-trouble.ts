import type { InstanceTrouble } from "./interfaces/region.ts";

/** Describes an instance's problem. The result completes the sentence "it …". */
export function troubleWords({ kind, worker }: InstanceTrouble): string {
  const words = kind === "start" ? "fails to start" : "keeps crashing";
  return worker === undefined ? words : `has a worker, "${worker}", that ${words}`;
}

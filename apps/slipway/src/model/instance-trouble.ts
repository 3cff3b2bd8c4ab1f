import type { InstanceTrouble } from "./interfaces/region.ts";

/** Completes "it …". */
export function troubleWords({ kind }: InstanceTrouble): string {
  return kind === "start" ? "does not start" : "ends again and again";
}

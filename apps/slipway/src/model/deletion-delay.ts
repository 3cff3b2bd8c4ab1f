import { parseDuration } from "@holdfast/sdk/v1";

/** Returns true unless `after` is absent, empty or zero. A preview is deleted immediately, so it can honor no other value. */
export function requestsDeletionDelay(after: string | undefined): boolean {
  return after !== undefined && after !== "" && after !== "0" && parseDuration(after) !== 0;
}

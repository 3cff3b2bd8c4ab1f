/** The heading of an incident. The server's title describes an ongoing problem, so an ended incident gets its own heading. */
import type { Incident } from "@holdfast/protocol";

const PAST: Readonly<Partial<Record<Incident["kind"], (target: string) => string>>> = {
  failing: (target) => `${target} was failing`,
  poisoned: (target) => `Some calls to ${target} were stuck`,
  rejected: (target) => `Requests to ${target} were rejected`,
  undo: (target) => `A step of ${target} was not undone`,
  failed: (target) => `Calls to ${target} failed permanently`,
  queue: (target) => `Queue ${target} was blocked`,
  backlog: (target) => `Calls to ${target} were delayed`,
  deadlock: (target) => `Calls to ${target} were deadlocked`,
  callees: (target) => `${target} waited for cancelled callees`,
  "slow-step": (target) => `A step of ${target} ran for a long time`,
  slowdown: (target) => `${target} was slower than normal`,
  "paused-runs": (target) => `Calls to ${target} were paused`,
  unserved: (target) => `Calls to ${target} had no available deployment`,
};

export function incidentTitle({ kind, title, healedAt, service, key, handler }: Incident): string {
  if (healedAt === undefined) return title;
  const past = service === undefined ? undefined : PAST[kind];
  return past?.([service, key ?? handler].filter(Boolean).join("/")) ?? `Ended: ${title}`;
}

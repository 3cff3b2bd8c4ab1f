/**
 * Reports the cycles across partitions that the server does not break, and finds the remote causes of blocked queues. The
 * partitions are read at different times, so a cycle counts only if a second read finds all of its waits again.
 */

import {
  isWaitingForCallees,
  toObjectRowKey,
  deriveWaitReason,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import { countNoun } from "@holdfast/protocol";

import type { EngineAccess } from "../../runtime/index.ts";
import {
  collectWaitGraph,
  disjointWaitCycles,
  WAIT_GRAPH_OPEN_OPS_MAX,
  WAIT_GRAPH_ROWS_MAX,
  type WaitGraphJob,
} from "../deadlocks/wait-graph.ts";
import { consoleHref, shortenText, type Finding } from "./finding.ts";
import { suggestCancel, inspectCallLink } from "./suggested-actions.ts";

const NAMES_SHOWN = 6;

export type InvocationWait = {
  readonly id: string;
  readonly service: string;
  readonly key: string;
  readonly handler: string;
  /** See `deriveWaitReason`. */
  readonly reason: string;
  readonly since: number;
  /** The invocations that it is waiting for. */
  readonly next: readonly string[];
  /** True if it also waits for a timer or a step, and may therefore continue on its own. */
  readonly mayContinue: boolean;
  /** The queue length of the key whose lock it holds. */
  readonly queued: number;
};
export type WaitsById = ReadonlyMap<string, InvocationWait>;

export const WAIT_GRAPH_JOB: WaitGraphJob<InvocationWait> = { job: "waits" };

export function toWaitNode(tables: Tables, row: Readonly<Invocation>): InvocationWait {
  const { id, status, target, open, awaiting } = row;
  const { service, key, handler } = target;
  const object = target.kind === "exclusive" ? tables.objects.get(toObjectRowKey(target)) : undefined;
  const about = {
    id,
    service,
    key,
    handler,
    reason: deriveWaitReason(row),
    queued: object?.holder === id ? object.inboxLength : 0,
  };
  // A delayed call needs the lock too. If the holder waits for that call, it still holds the lock when the call is due.
  if (object?.holder !== undefined && (status === "queued" || status === "scheduled"))
    return { ...about, since: row.createdAt, next: [object.holder], mayContinue: false };
  // The state machine itself breaks a cycle through a cancelled call.
  const isEnding = isWaitingForCallees(row);
  const awaited =
    status === "running" || isEnding
      ? open.keys()
      : status === "suspended"
        ? (awaiting?.completions ?? [])
        : [];
  const operations = [...awaited]
    .slice(0, WAIT_GRAPH_OPEN_OPS_MAX)
    .flatMap((number) => open.get(number) ?? []);
  const calls = operations.filter(({ kind }) => kind === "call" || kind === "attach");
  return {
    ...about,
    since: Math.max(row.createdAt, ...calls.map(({ since }) => since)),
    next: calls.map(({ detail }) => detail),
    mayContinue: isEnding || operations.some(({ kind }) => kind === "sleep" || kind === "run"),
  };
}

/** Returns the confirmed cycles that span partitions. No two of them share an invocation. */
export async function findWaitCycles(
  engine: EngineAccess,
  waits: WaitsById,
): Promise<Array<readonly InvocationWait[]>> {
  const blocked = new Map([...waits].filter(([, { mayContinue }]) => !mayContinue));
  const cycles = await disjointWaitCycles(engine, blocked);
  const again = await collectWaitGraph(
    engine,
    WAIT_GRAPH_JOB,
    cycles.flat().map(({ id }) => id),
    1,
  );
  return cycles.filter((cycle) =>
    cycle.every(({ id }, at) => {
      const wait = again.get(id);
      return wait?.mayContinue === false && wait.next.includes(cycle[(at + 1) % cycle.length]?.id ?? "");
    }),
  );
}

export function waitCycleFinding(cycle: readonly InvocationWait[]): Finding {
  // The search can enter a cycle anywhere, but its description must be the same in every check.
  const first = cycle.reduce((a, b) => (a.id < b.id ? a : b));
  const ring = [...cycle.slice(cycle.indexOf(first)), ...cycle.slice(0, cycle.indexOf(first))];
  const nameOf = ({ service, key, handler }: InvocationWait): string =>
    shortenText([service, key, handler].filter(Boolean).join("/"));
  const links = ring.slice(0, NAMES_SHOWN).map((wait) => `${nameOf(wait)} (${wait.id})`);
  if (ring.length > NAMES_SHOWN) links.push(countNoun(ring.length - NAMES_SHOWN, "more call"));
  const names = [
    ...new Set(ring.map(({ service, key, handler }) => `${service}/${key || handler}`)),
  ].toSorted();
  const who = names.length > 3 ? `${names[0]} and ${names.length - 1} others` : names.join(" and ");
  // Prefer to cancel a call that has not started, because it has nothing to undo.
  const victim = ring.find(({ reason }) => reason === "key") ?? first;
  const calls = ring.reduce((sum, { reason, queued }) => sum + queued + Number(reason !== "key"), 0);
  return {
    identity: `deadlock ${first.id}`,
    kind: "deadlock",
    severity: "ticket",
    service: first.service,
    ...(first.key !== "" && { key: shortenText(first.key) }),
    since: Math.max(...ring.map(({ since }) => since)),
    title: `Deadlock across partitions: ${shortenText(who)} ${names.length === 1 ? "is waiting for itself" : "are waiting for each other"}`,
    impact: `${countNoun(calls, "call is", "calls are")} blocked`,
    cause: `${links[0]} waits for ${[...links.slice(1), nameOf(first)].join(", which waits for ")}`,
    outlook:
      "These calls and all new calls to their keys wait until one of them is cancelled. To prevent the cycle, use a one-way send for one of the calls",
    calls,
    callIds: ring.map(({ id }) => id),
    tags: [],
    page: consoleHref(["invocations", first.id]),
    actions: [
      suggestCancel("Cancel one of the calls", victim.id),
      inspectCallLink("Inspect the call", victim.id),
    ],
  };
}

/** Returns the invocations that `id` waits for, directly or indirectly, as far as they were read. */
export function transitiveWaitsOf(waits: WaitsById, id: string): InvocationWait[] {
  const ids = new Set([id]);
  for (const each of ids)
    for (const next of waits.get(each)?.next ?? []) if (ids.size < WAIT_GRAPH_ROWS_MAX) ids.add(next);
  return [...ids].slice(1).flatMap((each) => waits.get(each) ?? []);
}

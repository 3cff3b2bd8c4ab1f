/**
 * Lists decisions, oldest first. A decision is a promise or awakeable that an invocation is waiting for and that an external
 * party must settle.
 */

import type { Invocation, Tables } from "@holdfast/engine";
import type { DecisionInfo, InvocationDetail, OpenDecision } from "@holdfast/protocol";
import type { InvocationCursor } from "@holdfast/storage";

import { type Rpc, type WaitContext, listCallWaits } from "../../../runtime/index.ts";
import type { PartitionPage } from "../pagination/merge-pages.ts";
import { findLocalInvocationPage, type CallPageRequest } from "./invocation-search.ts";
import { invocationSummary, BRIEF_SUMMARY } from "./invocation-view.ts";

export const LIST_DECISIONS_RPC: Rpc<CallPageRequest, PartitionPage<InvocationCursor, OpenDecision>> = {
  name: "admin.decisions",
  run: (engine, request) =>
    findLocalInvocationPage(engine, request, (context, row) => {
      const decisions = decisionsOf(context, row);
      // Limit the number of waits in the summary. Every decision embeds the summary, so the response would otherwise grow
      // quadratically.
      const invocation = invocationSummary(context, row, BRIEF_SUMMARY);
      return decisions.map((decision) => ({ ...decision, invocation }));
    }),
};

/** Returns the decision fields for the detail view of one invocation. */
export function awaitedInputDetailFields(
  context: WaitContext,
  row: Readonly<Invocation>,
): Pick<InvocationDetail, "decisions" | "hasPromises"> {
  const decisions = decisionsOf(context, row);
  const isOpenRun = row.target.kind === "run" && row.status !== "completed";
  const hasPromises = isOpenRun && promisesOf(context.tables, row) !== undefined;
  return { ...(decisions.length === 0 ? {} : { decisions }), ...(hasPromises ? { hasPromises } : {}) };
}

function decisionsOf(context: WaitContext, row: Readonly<Invocation>): readonly DecisionInfo[] {
  const waits = listCallWaits(context, row);
  const timers = waits.filter(({ kind }) => kind === "timer");
  return waits.flatMap(({ kind, since, name = "", awakeableId: awakeable }): DecisionInfo[] => {
    if (kind !== "promise" && kind !== "awakeable") return [];
    // A timeout is a sleep that started at the same time as the wait. Awakeables have no recorded start time.
    const until = timers.find((timer) => kind === "awakeable" || timer.since === since)?.until;
    const schema = kind === "promise" ? promisesOf(context.tables, row)?.get(name) : undefined;
    return [
      {
        ...(awakeable === undefined ? { promise: name } : { awakeable }),
        since,
        ...(until === undefined ? {} : { until }),
        ...(schema === undefined ? {} : { schema }),
      },
    ];
  });
}

/** Returns the promise schemas that the invocation's deployment declares. */
function promisesOf(
  tables: Tables,
  { deployment, target: { service } }: Readonly<Invocation>,
): ReadonlyMap<string, unknown> | undefined {
  const pinned = deployment === undefined ? undefined : tables.deployments.get(deployment);
  const manifest =
    pinned?.manifest.services.find(({ name }) => name === service) ?? tables.service(service)?.manifest;
  const promises = manifest?.handlers.find(({ kind }) => kind === "run")?.promises;
  return promises === undefined ? undefined : new Map(Object.entries(promises));
}

/** Compares `cancelOn` options. An invocation keeps the event names that its handler had when it was accepted. */

import { cancelOnFilterOf } from "@holdfast/engine";
import { OPEN_STATUSES, type DeclarationChange, type ServiceManifest } from "@holdfast/protocol";

import { callAllPartitions, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import { matchingCalls } from "../invocations/invocation-search.ts";

/** Bounds the delay of a registration. If a partition has more invocations, some are assumed to ignore the event. */
const INVOCATIONS_MAX = 1_000;

type CancelEvent = { readonly service: string; readonly handler: string; readonly name: string };

export async function cancelOnChanges(
  engine: EngineAccess,
  before: ServiceManifest,
  after: ServiceManifest,
): Promise<DeclarationChange[]> {
  const changes: DeclarationChange[] = [];
  const service = after.name;
  const oldEvents = new Map(before.handlers.map(({ name, cancelOn }) => [name, new Set(cancelOn)]));
  for (const { name: handler, cancelOn } of after.handlers) {
    const [old, next] = [oldEvents.get(handler), new Set(cancelOn)];
    if (old === undefined) continue;
    for (const name of [...old].filter((each) => !next.has(each))) {
      const warning =
        `The event "${name}" will not cancel new invocations of ${service}/${handler}. In-flight invocations keep their cancelOn ` +
        `events, so if you renamed the event, also send "${name}" until they have completed.`;
      changes.push({ kind: "cancelOn", name, service, handler, change: "removed", warning });
    }
    for (const name of [...next].filter((each) => !old.has(each))) {
      // An unavailable partition must not prevent a registration, and may have such invocations.
      const results = await callAllPartitions(engine, IGNORES_CANCEL_EVENT_RPC, {
        service,
        handler,
        name,
      }).catch(() => [true]);
      if (!results.includes(true)) continue;
      const warning =
        `The event "${name}" will not cancel the in-flight invocations of ${service}/${handler} that were accepted without it. ` +
        `To list the handler's invocations, run: holdfast invocations list --service ${service} --handler ${handler}`;
      changes.push({ kind: "cancelOn", name, service, handler, change: "added", warning });
    }
  }
  return changes;
}

/** Returns true if the handler may have an in-flight invocation that the event does not cancel. */
export const IGNORES_CANCEL_EVENT_RPC: Rpc<CancelEvent, boolean> = {
  name: "admin.ignores-cancel-event",
  async run(engine, { service, handler, name }) {
    let count = 0;
    for await (const matches of matchingCalls(engine, { service, handler, status: OPEN_STATUSES })) {
      for (const { id } of matches) {
        await engine.pause();
        const row = engine.tables.invocations.get(id);
        if (row === undefined || row.status === "completed") continue;
        const events = cancelOnFilterOf(row)?.events ?? [];
        if ((count += 1) > INVOCATIONS_MAX || events.every((event) => event.name !== name)) return true;
      }
    }
    return false;
  },
};

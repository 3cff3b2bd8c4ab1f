/**
 * Models how a schedule starts and stops its runs. The partition of a remote run reports its start or rejection, and later its
 * outcome. The run counts as in flight from the moment that it is sent.
 */

import { callRoutingKey, routeNewId } from "@holdfast/engine";
import {
  encodeMessage,
  encodeValue,
  pickFlowControl,
  MessageType,
  type HeaderPair,
} from "@holdfast/protocol";

import { ANY_TEXT } from "./formatting.ts";
import { entryOf } from "./journal.ts";
import { cancel, kill } from "./lifecycle.ts";
import { remoteOwnerOf, send } from "./links.ts";
import { Refused, type ModelSchedule, type ModelState, type ModelTime } from "./model-state.ts";
import { namedOrigin, storedOrigin } from "./origins.ts";
import type { MessageOf } from "./partition-state.ts";
import { serveInvoke } from "./replies.ts";
import { settingsOf } from "./schedule-state.ts";
import { handlerOf, schemaStamp, serviceOf } from "./services.ts";
import { existing, requireCapacity, resolve, submit } from "./submit.ts";

export function startRun(state: ModelState, schedule: ModelSchedule, time: ModelTime): void {
  const settings = settingsOf(schedule);
  const { service, handler, input, encodedInput } = settings;
  const iso = new Date(time.due).toISOString();
  const isRun = handlerOf(serviceOf(state, service)?.manifest, handler)?.kind === "run";
  const key = isRun
    ? `${settings.key ?? schedule.name}@${iso.replace(/\.000Z$/, "Z")}`
    : (settings.key ?? "");
  const address = { service, handler, key, ...pickFlowControl(settings) };
  const { placement } = state;
  const planned = time.id ?? "";
  const id = placement ? routeNewId(placement, planned, callRoutingKey(placement, address)) : planned;
  time.id = id;
  try {
    const target = { ...address, kind: resolve(state, address) };
    time.state = existing(state, id, target) === undefined ? "running" : "exists";
    if (time.state === "exists") return;
    const headers: HeaderPair[] = [
      ["x-holdfast-schedule", schedule.name],
      ["x-holdfast-due", iso],
    ];
    const value = encodedInput === undefined ? encodeValue(input) : new TextEncoder().encode(encodedInput);
    const first = { type: MessageType.Input, headers, value } as const;
    const source = { kind: "schedule", id: schedule.name } as const;
    const call = { id, target, idempotencyKey: undefined, inputHash: 0, startAt: 0, source };
    const origin = storedOrigin(state, namedOrigin("schedule", schedule.name, time.due));
    const to = remoteOwnerOf(state, id);
    time.isSent = to !== undefined;
    if (to !== undefined)
      return send(state, to, {
        kind: "invoke",
        ...call,
        extras: origin && { origin },
        bytes: encodeMessage(first),
      });
    requireCapacity(state, target);
    submit(state, { ...call, origin, journal: [entryOf(first, 0, { cause: schemaStamp(state, target) })] });
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    time.state = "refused";
  }
}

/** Starts a run for the partition of its schedule. Unlike a handler's call, a run is rejected if its inbox is full. */
export function serveRun(state: ModelState, from: number, message: MessageOf<"invoke">): void {
  const { id, target, source } = message;
  const report = (report: MessageOf<"run-report">["report"]): void =>
    send(state, from, { kind: "run-report", schedule: source.id, id, report });
  const earlier = existing(state, id, target);
  if (earlier !== undefined) return report({ why: "exists", detail: earlier.id });
  try {
    requireCapacity(state, target);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    return report({ why: "refused", detail: ANY_TEXT });
  }
  report({ startedAs: id });
  serveInvoke(state, from, message);
}

export function stopRun(state: ModelState, id: string, how: "cancel" | "kill"): void {
  const to = remoteOwnerOf(state, id);
  if (to !== undefined) return send(state, to, { kind: "stop-run", id, how });
  const invocation = state.invocations.get(id);
  state.affected.add(id);
  if (invocation !== undefined) (how === "kill" ? kill : cancel)(state, invocation);
}

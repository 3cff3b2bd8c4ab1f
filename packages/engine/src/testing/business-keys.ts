/** Sends events and grouped calls to handlers with `cancelOn`, in one partition or several. */
import { encodeMessage, MessageType, type Queueing, type ServiceManifest } from "@holdfast/protocol";

import type { EventInput } from "../event-rows.ts";
import { sessionMessage } from "./attempt.ts";
import { bytesOf, parseAddress } from "./manifest-builders.ts";
import type { World } from "./test-world.ts";

const cancelOn = ["stop"];

export const KEYED_SERVICES: readonly ServiceManifest[] = [
  {
    name: "sync",
    kind: "service",
    handlers: [
      { name: "page", kind: "plain", on: ["page"], cancelOn },
      { name: "many", kind: "plain", on: ["item"], cancelOn, batch: { size: 3, withinMs: 1_000 } },
      { name: "latest", kind: "plain", on: ["edit"], cancelOn: ["edit", "stop"] },
      { name: "other", kind: "plain" },
    ],
  },
  { name: "org", kind: "object", handlers: [{ name: "work", kind: "exclusive", on: ["work"], cancelOn }] },
];

/** `from` is the sending invocation, and `cancelsBefore` is the number of cancellations that it has received. */
type Options = { readonly from?: string; readonly cancelsBefore?: number; readonly scope?: string };

/** Returns the IDs of the subscribers' invocations. */
export function emitKeyed(
  world: World,
  name: string,
  key: string,
  options: Options & Pick<EventInput, "id"> = {},
): string[] {
  const { from, cancelsBefore, scope, id } = options;
  const recipients = (world.tables.subscribers.get(name) ?? []).map(({ service, handler, kind }) => {
    const address = { service, handler, key: kind === "plain" ? "" : key, ...(scope && { scope }) };
    return { service, handler, id: world.idOf(address, undefined) };
  });
  const value = bytesOf("1");
  if (from === undefined)
    world.apply({ kind: "emit-event", event: { name, key, scope, id, value }, recipients });
  else {
    const command = {
      type: MessageType.EmitEvent,
      event: name,
      key,
      scope: scope ?? "",
      id: id ?? "",
      value,
      cancelsBefore,
    };
    issue(world, from, command, JSON.stringify(recipients));
  }
  return recipients.map((each) => each.id);
}

export function sendKeyed(
  world: World,
  address: string,
  options: Options & Queueing & { readonly delayMs?: number; readonly idempotencyKey?: string } = {},
): string {
  const { from, cancelsBefore, scope, delayMs, idempotencyKey, ...rest } = options;
  const target = { ...parseAddress(address), ...(scope && { scope }) };
  const id = world.idOf(target, idempotencyKey);
  const startAt = delayMs === undefined ? 0 : world.now + delayMs;
  const extras = Object.keys(rest).length === 0 ? undefined : { queueing: rest };
  const value = bytesOf("1");
  if (from === undefined) {
    const input = encodeMessage({ type: MessageType.Input, headers: [], value });
    const call = { id, input, inputHash: 0, idempotencyKey, startAt, ...(extras && { extras }) };
    world.must({
      kind: "invoke",
      ...call,
      target: { ...target, kind: "plain" },
      source: { kind: "ingress", id: "" },
    });
  } else {
    const call = {
      ...target,
      ...extras,
      parameter: value,
      headers: [],
      idempotencyKey,
      invokeAt: startAt,
      cancelsBefore,
    };
    issue(
      world,
      from,
      { type: MessageType.OneWayCall, ...call, invocationIdCompletionId: world.takeCompletionId(from) },
      id,
    );
  }
  return id;
}

function issue(
  world: World,
  id: string,
  command: Parameters<typeof sessionMessage>[0],
  childId: string,
): void {
  const attempt = world.attempt(id).number;
  world.must({
    kind: "attempt-messages",
    id,
    attempt,
    messages: [sessionMessage(command)],
    childIds: [childId],
  });
}

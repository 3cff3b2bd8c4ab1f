/**
 * What the outside world knows an invocation by: the keys of its steps, its random numbers, the ids of its awakeables. As a rule all
 * follow from its id. This file has the exceptions; docs/identities.md describes them for users.
 *
 * An id that is derived from an idempotency key comes back when the key is used again after its retention. So such an invocation has
 * the seed "ID.SUFFIX", where the suffix stands for what was asked: the input of a call, or the command that made a send.
 */
import {
  ALL_STEPS,
  FIRST_AWAKEABLE_SIGNAL,
  type CallCommand,
  type KeptKeys,
  type OneWayCallCommand,
  type StartMessage,
} from "@holdfast/protocol";

import { hashBytes, hashText } from "../hash.ts";
import { isFifthEdition } from "../limits.ts";
import type { InheritedCall, Invocation, Target } from "../rows.ts";
import type { Tables } from "../tables/tables.ts";

const SUFFIX_MARK = ".";
/** Number of places at which the awakeables of an invocation with a suffix may begin. SDKs take indexes as 31 bits. */
const AWAKEABLE_PLACES = 2 ** 30;

type Asked = {
  readonly id: string;
  readonly target: Target;
  readonly idempotencyKey: string | undefined;
  readonly inputHash: number;
  /** For a send: names the command that made it. */
  readonly sentBy?: string | undefined;
};

/**
 * An older SDK of ours gets no suffix: it would ignore it, and the keys would change in the middle of a step when the SDK is
 * upgraded. With Restate's SDKs an idempotency key names a call whatever its input.
 */
export function seedIdOf(tables: Tables, { id, target, idempotencyKey, inputHash, sentBy }: Asked): string {
  if (idempotencyKey === undefined || target.kind === "run" || !isFifthEdition(tables.settings)) return id;
  const service = tables.service(target.service);
  const keepsKeys = tables.deployments.get(service?.deployment ?? "")?.manifest.keepsKeys === true;
  if (!keepsKeys && (sentBy === undefined || service?.usesRestateSdk !== true)) return id;
  return id + SUFFIX_MARK + (sentBy === undefined ? inputHash : hashText(sentBy)).toString(36);
}

/** Undefined if the keys of all steps begin with the invocation's id. */
export function keptKeysOf({ id, seedId, inherited }: Readonly<Invocation>): KeptKeys | undefined {
  if (inherited !== undefined) return inherited.keys;
  return seedId.length > id.length && seedId.startsWith(id)
    ? { bases: [[seedId, ALL_STEPS]], steps: [] }
    : undefined;
}

export function addIdentity(start: StartMessage, row: Readonly<Invocation>): StartMessage {
  const keptKeys = keptKeysOf(row);
  if (keptKeys !== undefined) start.keptKeys = keptKeys;
  if (row.seedId.includes(SUFFIX_MARK))
    start.firstAwakeable = FIRST_AWAKEABLE_SIGNAL + (hashText(row.seedId) % AWAKEABLE_PLACES);
  return start;
}

export function fingerprintOf(
  command: CallCommand | OneWayCallCommand,
): Pick<InheritedCall, "target" | "input"> {
  const { type, scope = "", service, key, handler, parameter } = command;
  return {
    target: hashText(JSON.stringify([type, scope, service, key, handler])),
    input: hashBytes(parameter),
  };
}

/** The call of an earlier invocation that this command makes again, and the callee to join if it has the same input. */
export function inheritedCallOf(
  { inherited }: Readonly<Invocation>,
  command: CallCommand | OneWayCallCommand,
): { readonly call: InheritedCall; readonly callee: string | undefined } | undefined {
  if (inherited === undefined || inherited.calls.length === 0 || command.idempotencyKey !== undefined)
    return undefined;
  const { target, input } = fingerprintOf(command);
  const same = inherited.calls.find((each) => each.target === target && each.input === input);
  const call = same ?? inherited.calls.find((each) => each.target === target && each.takesAnyInput);
  return call === undefined ? undefined : { call, callee: same?.callee };
}

/** The open invocation that gets awakeables and signals for this one: itself, or once it has completed the restart that goes on with it. */
export function heirOf(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> | undefined {
  let heir: Readonly<Invocation> | undefined = row;
  while (heir?.status === "completed") {
    const restart: string | undefined = restartOf(heir);
    heir = restart === undefined ? undefined : tables.invocations.get(restart);
    if (heir?.inherited?.takesSignals !== true || heir.source.kind !== "restart") return undefined;
  }
  return heir;
}

/** Id of the newest invocation that this one was restarted as. */
export function restartOf({ events }: Readonly<Invocation>): string | undefined {
  return events.findLast(({ kind }) => kind === "restarted")?.code;
}

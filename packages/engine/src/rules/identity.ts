/**
 * The externally visible identity of an invocation: the idempotency keys of its steps, its random numbers, and the ids of
 * its awakeables. Normally, all of these are derived from the invocation id. This file handles the exceptions, which
 * docs/concepts/idempotency.md describes for users.
 *
 * An id that is derived from an idempotency key recurs if the key is reused after its retention period. An invocation with
 * such an id therefore has the seed "ID.SUFFIX". The suffix identifies the request: the input of a call, or the command that
 * made a send.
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
import { cachedDigest } from "./input-digest.ts";

const SUFFIX_MARK = ".";
/**
 * The number of possible starting indexes for the awakeables of an invocation with a suffix. SDKs treat indexes as 31-bit
 * integers.
 */
const AWAKEABLE_PLACES = 2 ** 30;

type Asked = {
  readonly id: string;
  readonly target: Target;
  readonly idempotencyKey: string | undefined;
  readonly inputHash: number;
  /** For a send, identifies the command that made it. */
  readonly sentBy?: string | undefined;
};

/**
 * Returns the seed id of a new invocation. Invocations of older Holdfast SDKs get no suffix. Those SDKs would ignore it, so
 * upgrading the SDK would change the idempotency key of a step that is being retried. With Restate's SDKs, an idempotency
 * key identifies a call regardless of its input.
 */
export function seedIdOf(tables: Tables, { id, target, idempotencyKey, inputHash, sentBy }: Asked): string {
  if (idempotencyKey === undefined || target.kind === "run" || !isFifthEdition(tables.settings)) return id;
  const service = tables.service(target.service);
  const keepsKeys = tables.deployments.get(service?.deployment ?? "")?.manifest.keepsKeys === true;
  if (!keepsKeys && (sentBy === undefined || service?.usesRestateSdk !== true)) return id;
  return id + SUFFIX_MARK + (sentBy === undefined ? inputHash : hashText(sentBy)).toString(36);
}

/** Returns the inherited or seed-based step keys. Returns undefined if all step keys are based on the invocation's id. */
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
    input: cachedDigest(parameter)?.bytesHash ?? hashBytes(parameter),
  };
}

/** Returns the earlier invocation's call that this command repeats, and the callee to join if the input is the same. */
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

/**
 * Returns the in-flight invocation that receives the awakeable results and signals addressed to `row`. That is `row` itself
 * or, once `row` has completed, the restart that continues its work.
 */
export function heirOf(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> | undefined {
  let heir: Readonly<Invocation> | undefined = row;
  while (heir?.status === "completed") {
    const restart: string | undefined = restartOf(heir);
    heir = restart === undefined ? undefined : tables.invocations.get(restart);
    if (heir?.inherited?.takesSignals !== true || heir.source.kind !== "restart") return undefined;
  }
  return heir;
}

/** Returns the id of this invocation's latest restart. */
export function restartOf({ events }: Readonly<Invocation>): string | undefined {
  return events.findLast(({ kind }) => kind === "restarted")?.code;
}

/** Returns true for a restart that was cancelled or killed while its journal was being copied. Its handler never ran. */
export function isAbortedRestart({ status, extras }: Readonly<Invocation>): boolean {
  return status === "completed" && extras?.partial !== undefined;
}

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
  ALL_STEPS_ID,
  stripIntegerMarks,
  FIRST_AWAKEABLE_INDEX,
  formatAwakeableId,
  type CallCommand,
  type InheritedStepKeys,
  type OneWayCallCommand,
  type StartMessage,
} from "@holdfast/protocol";

import { deriveRandomSeed, hashBytes, hashText } from "../../hash.ts";
import type { InheritedCall, Invocation, HandlerTarget } from "../../rows.ts";
import { canonicalStructText } from "../../struct-values.ts";
import type { Tables } from "../../tables/tables.ts";
import { cachedInputDigest } from "../core/input-digest.ts";
import { currentStructSchema } from "../core/struct-inputs.ts";
import { inheritedCommands } from "./inherited-state.ts";
import { earlierRestartIds } from "./restart-chain.ts";

const SUFFIX_MARK = ".";
/**
 * The number of possible starting indexes for the awakeables of an invocation with a suffix. SDKs treat indexes as 31-bit
 * integers.
 */
const AWAKEABLE_OFFSETS = 2 ** 30;

type RequestedCall = {
  readonly id: string;
  readonly target: HandlerTarget;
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
export function deriveRandomSeedId(
  tables: Tables,
  { id, target, idempotencyKey, inputHash, sentBy }: RequestedCall,
): string {
  if (idempotencyKey === undefined || target.kind === "run" || !tables.hasBehavior("seedFromIdempotencyKey"))
    return id;
  const service = tables.service(target.service);
  const keepsKeys = tables.deployments.get(service?.deployment ?? "")?.manifest.keepsKeys === true;
  if (!keepsKeys && (sentBy === undefined || service?.usesRestateSdk !== true)) return id;
  return id + SUFFIX_MARK + (sentBy === undefined ? inputHash : hashText(sentBy)).toString(36);
}

/** Returns the ID of the first invocation that had this seed. */
export function seedInvocationId(seedId: string): string {
  return seedId.split(SUFFIX_MARK)[0] ?? seedId;
}

/** Returns the inherited or seed-based step keys. Returns undefined if all step keys are based on the invocation's id. */
export function inheritedStepKeys({
  id,
  seedId,
  inherited,
}: Readonly<Invocation>): InheritedStepKeys | undefined {
  if (inherited !== undefined) return inherited.keys;
  return seedId.length > id.length && seedId.startsWith(id)
    ? { bases: [[seedId, ALL_STEPS_ID]], steps: [] }
    : undefined;
}

export function addStepKeysToStartMessage(
  tables: Tables,
  start: StartMessage,
  row: Readonly<Invocation>,
): StartMessage {
  const keptKeys = inheritedStepKeys(row);
  if (keptKeys !== undefined) start.keptKeys = keptKeys;
  const kept = row.inherited && inheritedCommands(row.inherited);
  if (kept !== undefined && kept.length > 0) start.kept = kept;
  const newSeeds = row.inherited?.newSeeds;
  if (newSeeds !== undefined)
    start.newSeeds = newSeeds.map(({ after, seedId = row.id }) => ({
      after,
      randomSeed: deriveRandomSeed(seedId),
    }));
  if (row.seedId.includes(SUFFIX_MARK)) start.firstAwakeable = firstAwakeableIndex(row.seedId);
  if (row.source.kind === "restart") {
    const ids = new Set([...earlierRestartIds(tables, row), seedInvocationId(row.seedId)]);
    start.earlierIds = [...ids].filter((id) => id !== row.id);
  }
  return start;
}

export function firstAwakeableIndex(seedId: string): number {
  return FIRST_AWAKEABLE_INDEX + (seedId.includes(SUFFIX_MARK) ? hashText(seedId) % AWAKEABLE_OFFSETS : 0);
}

export function restartCallIdentity(
  command: CallCommand | OneWayCallCommand,
): Pick<InheritedCall, "target" | "input"> {
  const { type, scope = "", service, key, handler, parameter, idempotencyKey } = command;
  const address = [type, scope, service, key, handler];
  return {
    target: hashText(JSON.stringify(idempotencyKey === undefined ? address : [...address, idempotencyKey])),
    input: cachedInputDigest(parameter)?.bytesHash ?? hashBytes(parameter),
  };
}

/** The number of characters that the index occupies at the end of an awakeable id. */
const AWAKEABLE_INDEX_LENGTH = 6;

/** Returns the strings that differ in a restart: the invocation's id, and the common prefix of its awakeable ids. */
export function restartSpecificIds(id: string): readonly [string, string] {
  return [id, formatAwakeableId(id, FIRST_AWAKEABLE_INDEX).slice(0, -AWAKEABLE_INDEX_LENGTH)];
}

/**
 * Returns a fingerprint that is the same in every restart, or undefined if the call contains none of its caller's own ids. Those
 * include the id of the first invocation, which is the seed, because a kept result can contain it.
 */
export function stableCallFingerprint(
  command: CallCommand | OneWayCallCommand,
  caller: Pick<Invocation, "id" | "seedId">,
): InheritedCall["neutral"] {
  const neutral = (text: string): string => withoutOwnIds(text, caller);
  const { key, idempotencyKey, parameter } = command;
  const input = new TextDecoder().decode(parameter);
  if ([key, idempotencyKey ?? "", input].every((text) => neutral(text) === text)) return undefined;
  return restartCallIdentity({
    ...command,
    key: neutral(key),
    ...(idempotencyKey !== undefined && { idempotencyKey: neutral(idempotencyKey) }),
    parameter: new TextEncoder().encode(neutral(input)),
  });
}

function withoutOwnIds(text: string, { id, seedId }: Pick<Invocation, "id" | "seedId">): string {
  const ids = [id, seedInvocationId(seedId)].flatMap((each) => restartSpecificIds(each));
  return ids.reduce((rest, each) => rest.replaceAll(each, "\0"), text);
}

/** Returns a hash of the input that is the same in every restart, and for every version of the callee's struct. */
export function structCallFingerprint(
  schema: unknown,
  { parameter }: CallCommand | OneWayCallCommand,
  caller: Pick<Invocation, "id" | "seedId">,
): InheritedCall["fields"] {
  const text = canonicalStructText(schema, parameter) ?? withoutIntegerMarks(parameter);
  return text === undefined ? undefined : hashText(withoutOwnIds(text, caller));
}

/** Versions of an SDK can differ in which large integers they mark. Returns undefined unless the input is text with such digits. */
function withoutIntegerMarks(input: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(input);
    return /\d{16}/.test(text) ? stripIntegerMarks(text) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the earlier invocation's call that this command repeats, and the callee to join if the input is the same. */
export function findInheritedCall(
  tables: Tables,
  caller: Readonly<Invocation>,
  command: CallCommand | OneWayCallCommand,
): { readonly call: InheritedCall; readonly callee: string | undefined } | undefined {
  const { inherited } = caller;
  if (inherited === undefined || inherited.calls.length === 0) return undefined;
  // A compensating call is new work, even if it resembles a kept call that the restart has not reached.
  if (command.undoes !== undefined) return undefined;
  const { calls } = inherited;
  const { target, input } = restartCallIdentity(command);
  const neutral = calls.some((each) => "neutral" in each)
    ? stableCallFingerprint(command, caller)
    : undefined;
  const hasTarget = (each: InheritedCall): boolean =>
    each.target === target || (neutral !== undefined && each.neutral?.target === neutral.target);
  const hasInput = (each: InheritedCall): boolean =>
    each.input === input || (neutral !== undefined && each.neutral?.input === neutral.input);
  const findByFields = (): InheritedCall | undefined => {
    if (!calls.some((each) => each.fields !== undefined && hasTarget(each))) return undefined;
    const fields = structCallFingerprint(currentStructSchema(tables, command), command, caller);
    return fields === undefined ? undefined : calls.find((each) => hasTarget(each) && each.fields === fields);
  };
  const same = calls.find((each) => hasTarget(each) && hasInput(each)) ?? findByFields();
  const call = same ?? calls.find((each) => hasTarget(each) && each.takesAnyInput);
  // An idempotency key identifies the callee by itself, but only until it expires.
  if (command.idempotencyKey !== undefined && call?.isKept !== true) return undefined;
  return call === undefined ? undefined : { call, callee: same?.callee };
}

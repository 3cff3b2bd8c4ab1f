/** Finds an invocation by its id or a prefix of it, and expands the id prefixes in filters. */

import type { Invocation } from "@holdfast/engine";
import { HoldfastError, parseInvocationId } from "@holdfast/protocol";

import {
  callAllPartitions,
  rpcToOwner,
  type EngineAccess,
  gatherFromPartitions,
  type Rpc,
  targetText,
} from "../../../runtime/index.ts";
import { expandDeploymentId } from "../registry/deployment-lookup.ts";
import type { ParsedFilter } from "./invocation-search.ts";

const ID_LENGTH = 38;
const CANDIDATES_MAX = 5;
const PREFIX = /^inv_1[0-9A-Za-z]*$/;

/** Throws `invocation-id-invalid`, `invocation-not-found` or `invocation-id-ambiguous`. */
export function requireInvocation(engine: EngineAccess, input: string): Readonly<Invocation> {
  const invocationId = input.slice(0, 100);
  if (input.length < ID_LENGTH ? !PREFIX.test(input) : parseInvocationId(input) === undefined) {
    throw new HoldfastError("invocation-id-invalid", { invocationId });
  }
  if (input.length === ID_LENGTH) {
    const row = engine.tables.invocations.get(input);
    if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId });
    return row;
  }
  return requireInvocation(engine, onlyCandidate(input, candidatesOf(engine, input)));
}

type Candidate = { readonly id: string; readonly target: string; readonly status: string };

export const FIND_ID_PREFIX_MATCHES_RPC: Rpc<string, readonly Candidate[]> = {
  name: "admin.candidates",
  run: candidatesOf,
};

/** Returns the deployments that a partition's invocations refer to, including removed ones. */
export const USED_DEPLOYMENTS_RPC: Rpc<undefined, readonly string[]> = {
  name: "admin.used",
  run: ({ store }) => store.countInvocations().map((group) => group.deployment),
};

/**
 * Scans in id order, which is indexed. Finding the newest would require reading every row with this prefix, and the ids of
 * plain calls made within minutes of each other share a prefix.
 */
function candidatesOf({ tables }: EngineAccess, prefix: string): readonly Candidate[] {
  return tables.invocations
    .scan(prefix, `${prefix}\uffff`, CANDIDATES_MAX + 1)
    .map(([, { id, target, status }]) => ({ id, target: targetText(target), status }));
}

function onlyCandidate(prefix: string, candidates: readonly Candidate[]): string {
  const [first, other] = candidates;
  if (first === undefined) throw new HoldfastError("invocation-not-found", { invocationId: prefix });
  if (other === undefined) return first.id;
  throw new HoldfastError("invocation-id-ambiguous", {
    prefix,
    candidates: candidates.slice(0, CANDIDATES_MAX),
  });
}

/** Expands an id prefix by searching all partitions. Any other text, and a prefix without a match, is left unchanged. */
export async function expandInvocationIdPrefix(engine: EngineAccess, input: string): Promise<string> {
  if (input.length >= ID_LENGTH || !PREFIX.test(input)) return input;
  const found = (await gatherFromPartitions(engine, FIND_ID_PREFIX_MATCHES_RPC, input)).flat();
  return found.length === 0 ? input : onlyCandidate(input, found);
}

export const EXPAND_ID_RPC: Rpc<string, string> = {
  name: "admin.whole-id",
  run: (engine, input) => requireInvocation(engine, input).id,
};

/** Like `requireInvocation`, but searches all partitions and returns only the id. */
export async function requireExistingCallId(engine: EngineAccess, input: string): Promise<string> {
  const id = await expandInvocationIdPrefix(engine, input);
  return rpcToOwner(engine, id, EXPAND_ID_RPC, id);
}

/** Expands id prefixes to full ids. A prefix without a match is left unchanged, and matches nothing. */
export async function expandFilterIds(engine: EngineAccess, filter: ParsedFilter): Promise<ParsedFilter> {
  const { caller, deployment } = filter;
  const ids: string[] = [];
  for (const id of filter.ids ?? []) ids.push(await expandInvocationIdPrefix(engine, id));
  const used =
    deployment === undefined ? [] : (await callAllPartitions(engine, USED_DEPLOYMENTS_RPC, undefined)).flat();
  return {
    ...filter,
    ...(filter.ids === undefined ? {} : { ids }),
    ...(caller === undefined ? {} : { caller: await expandInvocationIdPrefix(engine, caller) }),
    ...(deployment === undefined ? {} : { deployment: expandDeploymentId(engine.tables, deployment, used) }),
  };
}

/**
 * Finds the root cause that blocks an invocation, by following key holders and awaited calls. If the invocation waits for
 * several others, the chain leads to the cause that most needs attention.
 */

import { estimateQueueWait, heldInFlightBuckets, heldSlotBuckets, type Invocation } from "@holdfast/engine";
import type { InvocationSummary, BlockedBy, Blocker, WaitReasonInfo, CallWaitInfo } from "@holdfast/protocol";

import { type EngineAccess, rpcToOwner, type Rpc, listCallWaits } from "../../../runtime/index.ts";
import { matchingCalls } from "./invocation-search.ts";
import { invocationSummary, loadWaitContext } from "./invocation-view.ts";

/** The maximum number of invocations examined for one response. Some invocations wait for ten thousand others. */
const SEEN_MAX = 200;
/** The number of names shown at each end of a long chain in the summary sentence. */
const NAMES_AT_END = 3;

/** How urgently each kind of cause needs attention. */
const URGENCY: Readonly<Record<CallWaitInfo["kind"], number>> = {
  operator: 4,
  deployment: 4,
  retry: 3,
  "outside-ctx": 2,
  promise: 2,
  awakeable: 2,
  signal: 2,
  event: 2,
  timer: 1,
  limit: 1,
  step: 1,
  call: 1,
  lock: 1,
};
const DEADLOCK = 5;

type Next = Pick<Blocker, "via"> & { readonly id: string };
type Chain = Omit<BlockedBy, "text"> & { readonly urgency: number };

/** Returns undefined if the invocation is not waiting for another invocation. */
export async function findBlockingChain(
  engine: EngineAccess,
  row: Readonly<Invocation>,
): Promise<BlockedBy | undefined> {
  const context = await loadWaitContext(engine, [row]);
  return chainFrom(engine, nextOf(engine, listCallWaits(context, row)));
}

/** Returns the chain that starts with the holder of a key. With `isLocal`, it ends at the border of this partition. */
export function lockBlockerChain(
  engine: EngineAccess,
  holder: string,
  { isLocal = false }: { readonly isLocal?: boolean } = {},
): Promise<BlockedBy | undefined> {
  return chainFrom(engine, [{ id: holder, via: "key" }], isLocal);
}

async function chainFrom(
  engine: EngineAccess,
  first: readonly Next[],
  isLocal = false,
): Promise<BlockedBy | undefined> {
  const seen = new Set<string>();
  let best = undefined as Chain | undefined;
  /** On a tie the first chain wins, because waits are ordered by likelihood. */
  const consider = (chain: Chain): void => {
    if (best === undefined || chain.urgency > best.urgency) best = chain;
  };
  const visit = async ({ id, via }: Next, path: readonly Blocker[]): Promise<boolean> => {
    if (isLocal && engine.tables.partitions.remoteOwnerOf(id) !== undefined) return false;
    if (seen.has(id) || seen.size >= SEEN_MAX) return true;
    seen.add(id);
    const link = await rpcToOwner(engine, id, READ_BLOCKER_RPC, id);
    if (link === undefined) return false;
    const chain = [...path, { via, invocation: link.invocation }];
    if (!(await follow(link.next, chain))) consider({ chain, urgency: link.urgency });
    return true;
  };
  /** Searches depth first, which is needed to find every cycle. Returns false if all of the invocations have completed. */
  const follow = async (all: readonly Next[], path: readonly Blocker[]): Promise<boolean> => {
    let isBlocked = false;
    for (const next of all) {
      if (best?.urgency === DEADLOCK) return true;
      const position = path.findIndex(({ invocation }) => invocation.id === next.id);
      if (position >= 0) consider({ chain: path, circleFrom: position, urgency: DEADLOCK });
      if (position >= 0 || (await visit(next, path))) isBlocked = true;
    }
    return isBlocked;
  };
  await follow(first, []);
  if (best === undefined) return undefined;
  const { urgency: _urgency, ...found } = best;
  return { text: describeChain(found), ...found };
}

type Link = {
  readonly invocation: InvocationSummary;
  readonly next: readonly Next[];
  readonly urgency: number;
};

/** Returns undefined if the invocation has completed. */
export const READ_BLOCKER_RPC: Rpc<string, Link | undefined> = {
  name: "admin.blocker",
  async run(engine, id) {
    await engine.pause();
    const row = engine.tables.invocations.get(id);
    if (row === undefined || row.status === "completed") return undefined;
    const context = await loadWaitContext(engine, [row]);
    const waits = listCallWaits(context, row);
    const urgency = waits[0] === undefined ? 0 : URGENCY[waits[0].kind];
    return { invocation: invocationSummary(context, row), next: nextOf(engine, waits), urgency };
  },
};

/** Returns the invocations to follow, or none if the most likely reason is not another invocation. */
function nextOf({ tables }: EngineAccess, waits: readonly CallWaitInfo[]): readonly Next[] {
  if (waits[0]?.invocationId === undefined) return [];
  return waits.flatMap(({ kind, invocationId: id }) => {
    if (id === undefined) return [];
    const isLocal = tables.partitions.remoteOwnerOf(id) === undefined;
    if (isLocal && (tables.invocations.get(id)?.status ?? "completed") === "completed") return [];
    return [{ id, via: kind === "lock" ? "key" : "call" }];
  });
}

/**
 * Formats a chain, for example: "shop/a" is held by shop/a/open, which is waiting for bank/charge: step "charge" failed 5 times,
 * next attempt in 3s: timeout.
 */
function describeChain({ chain, circleFrom }: Omit<BlockedBy, "text">): string {
  const links = chain.map(({ via, invocation }, index) => {
    const { service, key = "", target } = invocation;
    const name = `"${service}/${key}"`;
    if (index === 0) return via === "key" ? `${name} is held by ${target}` : `waiting for ${target}`;
    return via === "key"
      ? `which is waiting for ${name}, held by ${target}`
      : `which is waiting for ${target}`;
  });
  const left = links.length - 2 * NAMES_AT_END;
  if (left > 1) links.splice(NAMES_AT_END, left, `then ${left} more invocations`);
  const back = circleFrom === undefined ? undefined : nameOfFirst(chain, circleFrom);
  const end =
    back === undefined
      ? causeOf(chain.at(-1)?.invocation.reason)
      : `, which is waiting for ${back}. This deadlock lasts until one of the invocations is cancelled or killed`;
  return links.join(", ") + end;
}

/**
 * Returns the name of the resource that closes the cycle: the key that the cycle's first invocation holds, or that
 * invocation's target if its result is awaited.
 */
function nameOfFirst(chain: readonly Blocker[], position: number): string | undefined {
  const first = chain[position]?.invocation;
  const isForKey = chain.at(-1)?.invocation.status === "queued";
  return first !== undefined && isForKey ? `"${first.service}/${first.key}"` : first?.target;
}

/** Formats the reason of the last invocation as a clause of the sentence. */
function causeOf(reason: WaitReasonInfo | undefined): string {
  if (reason === undefined) return ", which is running";
  const { kind, text } = reason;
  if (kind === "retry" || kind === "no-process") return `: ${text}`;
  if (kind === "scheduled") return `, which ${text}`;
  return `, which ${kind === "paused" ? "was" : "is"} ${text}`;
}

// Finds the invocations that hold a limit's concurrency slots. The tables store only a count, so this searches the
// invocations that are running or backing off.

const HOLDERS_MAX = 10;
const ROWS_SEEN_MAX = 1_000;

/**
 * Returns the holders, earliest start first. The list is empty unless the invocation is waiting because all slots of a rule
 * are in use.
 */
export async function limitSlotHolders(
  engine: EngineAccess,
  row: Readonly<Invocation>,
): Promise<readonly InvocationSummary[]> {
  const { tables } = engine;
  const wait = row.status === "ready" ? estimateQueueWait(tables, row, engine.now()) : undefined;
  const isInFlight = wait?.inFlight !== undefined;
  if (wait?.isFull !== true || (wait.rule.concurrency === 0 && !isInFlight)) return [];
  const heldBuckets = isInFlight ? heldInFlightBuckets : heldSlotBuckets;
  const status = [
    "running",
    "backing-off",
    ...(isInFlight ? (["suspended", "paused"] as const) : []),
  ] as const;
  const { service, handler, scope = "" } = row.target;
  const among = wait.scope === undefined ? { service, ...(isInFlight && { handler }) } : { scope };
  const holders: Array<Readonly<Invocation>> = [];
  let left = ROWS_SEEN_MAX;
  for await (const matches of matchingCalls(engine, { ...among, status })) {
    for (const { id } of matches.slice(0, left)) {
      await engine.pause();
      const other = tables.invocations.get(id);
      if (other !== undefined && heldBuckets(other).includes(wait.bucket)) holders.push(other);
    }
    left -= matches.length;
    if (left <= 0) break;
  }
  const first = holders.toSorted((a, b) => a.startedAt - b.startedAt).slice(0, HOLDERS_MAX);
  const context = await loadWaitContext(engine, first);
  return first.map((holder) => invocationSummary(context, holder));
}

/**
 * Finds the root cause that blocks an invocation, by following key holders and awaited calls. If the invocation waits for
 * several others, the chain leads to the cause that most needs attention.
 */

import type { Invocation } from "@holdfast/engine";
import type { BlockedBy, Blocker, WaitReasonInfo, InvocationSummary, WaitInfo } from "@holdfast/protocol";

import { callOwner, type EngineAccess, type Procedure, waitingFor } from "../../../runtime/index.ts";
import { invocationSummary, waitContextOf } from "./invocation-view.ts";

/** The maximum number of invocations examined for one response. Some invocations wait for ten thousand others. */
const SEEN_MAX = 200;
/** The number of names shown at each end of a long chain in the summary sentence. */
const NAMES_AT_END = 3;

/** How urgently each kind of cause needs attention. */
const URGENCY: Readonly<Record<WaitInfo["kind"], number>> = {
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
export async function blockedBy(
  engine: EngineAccess,
  row: Readonly<Invocation>,
): Promise<BlockedBy | undefined> {
  const context = await waitContextOf(engine, [row]);
  return chainFrom(engine, nextOf(engine, waitingFor(context, row)));
}

/** Returns the chain that starts with the holder of a key. With `isLocal`, it ends at the border of this partition. */
export function blockedByHolder(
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
  const search = new ChainSearch(engine, isLocal);
  await search.follow(first, []);
  if (search.found === undefined) return undefined;
  const { urgency: _urgency, ...found } = search.found;
  return { text: describeChain(found), ...found };
}

type Link = {
  readonly invocation: InvocationSummary;
  readonly next: readonly Next[];
  readonly urgency: number;
};

/** Returns undefined if the invocation has completed. */
export const READ_BLOCKER: Procedure<string, Link | undefined> = {
  name: "admin.blocker",
  async run(engine, id) {
    await engine.pause();
    const row = engine.tables.invocations.get(id);
    if (row === undefined || row.status === "completed") return undefined;
    const context = await waitContextOf(engine, [row]);
    const waits = waitingFor(context, row);
    const urgency = waits[0] === undefined ? 0 : URGENCY[waits[0].kind];
    return { invocation: invocationSummary(context, row), next: nextOf(engine, waits), urgency };
  },
};

class ChainSearch {
  found: Chain | undefined;
  readonly #engine: EngineAccess;
  readonly #isLocal: boolean;
  readonly #seen = new Set<string>();

  constructor(engine: EngineAccess, isLocal: boolean) {
    this.#isLocal = isLocal;
    this.#engine = engine;
  }

  /** Searches depth first, which is needed to find every cycle. Returns false if all of the invocations have completed. */
  async follow(next: readonly Next[], path: readonly Blocker[]): Promise<boolean> {
    let isBlocked = false;
    for (const { id, via } of next) {
      if (this.found?.urgency === DEADLOCK) return true;
      const position = path.findIndex(({ invocation }) => invocation.id === id);
      if (position >= 0) this.#consider({ chain: path, circleFrom: position, urgency: DEADLOCK });
      if (position >= 0 || (await this.#visit(id, via, path))) isBlocked = true;
    }
    return isBlocked;
  }

  async #visit(id: string, via: Blocker["via"], path: readonly Blocker[]): Promise<boolean> {
    if (this.#isLocal && this.#engine.tables.partitions.remoteOwnerOf(id) !== undefined) return false;
    if (this.#seen.has(id) || this.#seen.size >= SEEN_MAX) return true;
    this.#seen.add(id);
    const link = await callOwner(this.#engine, id, READ_BLOCKER, id);
    if (link === undefined) return false;
    const chain = [...path, { via, invocation: link.invocation }];
    if (!(await this.follow(link.next, chain))) this.#consider({ chain, urgency: link.urgency });
    return true;
  }

  /** On a tie the first chain wins, because waits are ordered by likelihood. */
  #consider(chain: Chain): void {
    if (this.found === undefined || chain.urgency > this.found.urgency) this.found = chain;
  }
}

/** Returns the invocations to follow, or none if the most likely reason is not another invocation. */
function nextOf({ tables }: EngineAccess, waits: readonly WaitInfo[]): readonly Next[] {
  if (waits[0]?.invocationId === undefined) return [];
  return waits.flatMap(({ kind, invocationId: id }) => {
    if (id === undefined) return [];
    const isLocal = tables.partitions.remoteOwnerOf(id) === undefined;
    if (isLocal && (tables.invocations.get(id)?.status ?? "completed") === "completed") return [];
    return [{ id, via: kind === "lock" ? "key" : "call" }];
  });
}

/**
 * Formats a chain, e.g. "`shop/a` is held by shop/a/open, which is waiting for bank/charge: step `charge` failed 5 times,
 * next attempt in 3s: timeout".
 */
function describeChain({ chain, circleFrom }: Omit<BlockedBy, "text">): string {
  const links = chain.map(({ via, invocation }, index) => {
    const { service, key = "", target } = invocation;
    const name = `\`${service}/${key}\``;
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
  return first !== undefined && isForKey ? `\`${first.service}/${first.key}\`` : first?.target;
}

/** Formats the reason of the last invocation as a clause of the sentence. */
function causeOf(reason: WaitReasonInfo | undefined): string {
  if (reason === undefined) return ", which is running";
  const { kind, text } = reason;
  if (kind === "retry" || kind === "no-process") return `: ${text}`;
  if (kind === "scheduled") return `, which ${text}`;
  return `, which ${kind === "paused" ? "was" : "is"} ${text}`;
}

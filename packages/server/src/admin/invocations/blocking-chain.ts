/**
 * Finds the root cause that blocks an invocation, by following key holders and awaited calls. If the invocation waits for
 * several others, the chain leads to the cause that most needs attention.
 */

import type { Invocation } from "@holdfast/engine";
import type { BlockedBy, Blocker, InvocationReason, WaitInfo } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { waitingFor } from "../../engine/waiting-for.ts";
import { summaryOf, waitContextOf } from "./invocation-view.ts";

/** The maximum number of invocations examined for one response. Some invocations wait for ten thousand others. */
const SEEN_MAX = 200;
/** The number of names shown at each end of a long chain in the summary sentence. */
const NAMES_AT_END = 3;

/** How urgently each kind of cause needs attention. */
const URGENCY: Readonly<Record<WaitInfo["kind"], number>> = {
  operator: 4,
  deployment: 4,
  retry: 3,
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

/** Returns the chain that starts with the holder of a key. */
export function blockedByHolder(engine: EngineAccess, holder: string): Promise<BlockedBy | undefined> {
  return chainFrom(engine, [{ id: holder, via: "key" }]);
}

async function chainFrom(engine: EngineAccess, first: readonly Next[]): Promise<BlockedBy | undefined> {
  const search = new ChainSearch(engine);
  await search.follow(first, []);
  if (search.found === undefined) return undefined;
  const { urgency: _urgency, ...found } = search.found;
  return { text: sentenceOf(found), ...found };
}

class ChainSearch {
  found: Chain | undefined;
  readonly #engine: EngineAccess;
  readonly #seen = new Set<string>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  /** Searches depth first, which is needed to find every cycle. */
  async follow(next: readonly Next[], path: readonly Blocker[]): Promise<void> {
    for (const { id, via } of next) {
      if (this.found?.urgency === DEADLOCK) return;
      const place = path.findIndex(({ invocation }) => invocation.id === id);
      if (place >= 0) this.#consider({ chain: path, circleFrom: place, urgency: DEADLOCK });
      else await this.#visit(id, via, path);
    }
  }

  async #visit(id: string, via: Blocker["via"], path: readonly Blocker[]): Promise<void> {
    if (this.#seen.has(id) || this.#seen.size >= SEEN_MAX) return;
    this.#seen.add(id);
    await this.#engine.pause();
    const row = this.#engine.tables.invocations.get(id);
    if (row === undefined) return;
    const context = await waitContextOf(this.#engine, [row]);
    const invocation = summaryOf(context, row);
    const waits = waitingFor(context, row);
    const chain = [...path, { via, invocation }];
    const next = nextOf(this.#engine, waits);
    const [first] = waits;
    if (next.length === 0) this.#consider({ chain, urgency: first === undefined ? 0 : URGENCY[first.kind] });
    else await this.follow(next, chain);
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
    const status = id === undefined ? undefined : tables.invocations.get(id)?.status;
    if (id === undefined || status === undefined || status === "completed") return [];
    return [{ id, via: kind === "lock" ? "key" : "call" }];
  });
}

/**
 * Formats a chain, e.g. "`shop/a` is held by shop/a/open, which is waiting for bank/charge: step `charge` failed 5 times,
 * next attempt in 3s: timeout".
 */
function sentenceOf({ chain, circleFrom }: Omit<BlockedBy, "text">): string {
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
function nameOfFirst(chain: readonly Blocker[], place: number): string | undefined {
  const first = chain[place]?.invocation;
  const isForKey = chain.at(-1)?.invocation.status === "queued";
  return first !== undefined && isForKey ? `\`${first.service}/${first.key}\`` : first?.target;
}

/** Formats the reason of the last invocation as a clause of the sentence. */
function causeOf(reason: InvocationReason | undefined): string {
  if (reason === undefined) return ", which is running";
  const { kind, text } = reason;
  if (kind === "retry" || kind === "no-process") return `: ${text}`;
  if (kind === "scheduled") return `, which ${text}`;
  return `, which ${kind === "paused" ? "was" : "is"} ${text}`;
}

/**
 * Starts or cancels the removal of a server. The request is one entry in the membership log, which marks the member as leaving.
 * Later heartbeats assign its copies to the others, so no process has to outlive the request. The mark ends with the membership.
 */

import { describeError, HoldfastError } from "@holdfast/protocol";
import type { SharedLogStore } from "@holdfast/storage/shared";

import type { Clock } from "../base/index.ts";
import { decodeMembershipState, type MembershipState } from "./membership.ts";

/** An attempt fails if a heartbeat takes its position first. */
const [ATTEMPTS_MAX, RETRY_MS] = [50, 50];
/** The lowest number of copies that `cluster.replicas` allows. */
const REPLICAS_MIN = 2;

export type RemovalRequest = {
  readonly name: string;
  readonly isLeaving: boolean;
  /** Writes the audit entry. It is awaited once, before a valid change is stored, so that no crash leaves a change without one. */
  readonly audit: () => Promise<unknown>;
};

export type ServerRemovalDeps = {
  readonly clock: Pick<Clock, "after">;
  readonly openMembershipLog: () => Promise<SharedLogStore>;
  /** The name of this server. */
  readonly own: string;
};

/** Checks the request against the entry that it follows, so concurrent requests cannot remove too many servers. It may be repeated. */
export async function recordRemoval(deps: ServerRemovalDeps, request: RemovalRequest): Promise<void> {
  let store: SharedLogStore | undefined;
  let audited: Promise<unknown> | undefined;
  const audit = (): Promise<unknown> => (audited ??= request.audit());
  try {
    store = await deps.openMembershipLog();
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (await tryAppend(store, deps.own, { ...request, audit })) return;
      await new Promise<void>((resolve) => void deps.clock.after(RETRY_MS, resolve));
    }
    throw new Error("it accepted no entry");
  } catch (error) {
    if (error instanceof HoldfastError && store !== undefined) throw error;
    throw new HoldfastError("membership-unavailable", { reason: describeError(error) });
  } finally {
    await store?.close();
  }
}

async function tryAppend(store: SharedLogStore, own: string, request: RemovalRequest): Promise<boolean> {
  const newest = (await store.read(Math.max(1, (await store.range()).last))).at(-1);
  const state = newest && decodeMembershipState(newest);
  // An entry without this server comes from a restore or a deleted cluster. The next heartbeat supersedes it.
  if (newest === undefined || state?.members.some(({ name }) => name === own) !== true) return false;
  const { name, isLeaving } = request;
  if (!state.members.some((member) => member.name === name))
    throw new HoldfastError("server-not-found", { name });
  const { leaving = [] } = state;
  if (leaving.includes(name) === isLeaving) return true;
  if (isLeaving) requireRemovable(state, name);
  await request.audit();
  const next = {
    ...state,
    leaving: isLeaving ? [...leaving, name] : leaving.filter((each) => each !== name),
  };
  return (await store.put(newest.position + 1, Buffer.from(JSON.stringify(next)))) === "stored";
}

function requireRemovable({ members, replicas, leaving = [] }: MembershipState, name: string): void {
  const running = members.filter(({ isDown }) => !isDown);
  const older = running.find(({ version }) => version === undefined);
  if (older !== undefined) {
    const reason = `${older.name} runs release 0.6.0, which would assign the copies to it again`;
    const hint =
      "Upgrade all servers first. Alternatively, stop the server, and its copies are reassigned after cluster.replaceAfter.";
    throw new HoldfastError("removal-blocked", { name, reason }, { hint });
  }
  const remaining = running.filter((each) => each.name !== name && !leaving.includes(each.name)).length;
  if (remaining < replicas) {
    const others = leaving.length === 0 ? "" : ` after the removal of ${leaving.join(", ")}`;
    const reason = `each partition needs ${replicas} copies, but only ${remaining} of the other servers would be running${others}`;
    const hint = `Start another server first, or lower cluster.replicas to ${remaining}.`;
    throw new HoldfastError("removal-blocked", { name, reason }, remaining >= REPLICAS_MIN ? { hint } : {});
  }
}

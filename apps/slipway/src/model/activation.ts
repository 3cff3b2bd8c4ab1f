/** Decides which deployment an environment leads its visitors to. A plain function: `database/activate.ts` carries the decision out. */

export type ActivationKind =
  /** A deployment has come to its end and wants to be live. */
  | "deploy"
  | "promote"
  | "rollback"
  /** What is live, but stopped, is started again. */
  | "wake";

export interface ActivationFacts {
  readonly kind: ActivationKind;
  readonly target: Numbered;
  readonly live: Numbered | undefined;
  /**
   * After a roll back: the newest deployment that had begun by then. It and what is older do not go live by themselves. Whoever deploys
   * later means it.
   */
  readonly heldUpTo: number | undefined;
  /** The same after a promotion or a stop. */
  readonly overruledUpTo?: number;
  /** Only in rollbacks that an earlier version of Slipway accepted: what was live at that time. */
  readonly seen: string | undefined;
}

export interface Numbered {
  readonly id: string;
  /** Counts the deployments of an environment from 1: a higher one is newer. */
  readonly number: number;
}

export type Decision =
  | "switch"
  /** Visitors are there already, or somebody was quicker. */
  | "unchanged"
  /** It is live already; it just is no longer held. */
  | "confirm"
  /** A rollback, promotion or stop was requested after this deployment: it has to be promoted. */
  | "held"
  /** A later request has taken effect, and this one must not override it. */
  | "superseded";

export function decideActivation(facts: ActivationFacts): Decision {
  const { kind, target, live, heldUpTo, overruledUpTo = 0, seen } = facts;
  const isLive = live?.id === target.id;
  switch (kind) {
    case "deploy":
      if (isLive) return "unchanged";
      if (heldUpTo !== undefined && target.number <= heldUpTo) return "held";
      if (live !== undefined && live.number > target.number) return "superseded";
      return target.number <= overruledUpTo ? "held" : "switch";
    case "promote":
      if (!isLive) return "switch";
      return heldUpTo === undefined ? "unchanged" : "confirm";
    case "rollback":
      return isLive || (seen !== undefined && live?.id !== seen) ? "unchanged" : "switch";
    case "wake":
      return isLive ? "unchanged" : "superseded";
  }
}

export interface Switch {
  readonly kind: ActivationKind;
  readonly toId: string;
}

/**
 * Where one roll back after another leads. Each takes back the last deployment or promotion, so none returns to what an earlier one has
 * left. `history` has the newest switches of an environment, and `startable` its deployments that were live and can be again; both begin
 * with the newest. Those from before that history come last.
 */
export function wayBack(history: readonly Switch[], startable: readonly string[]): readonly string[] {
  const way: string[] = [];
  const wereLive = new Set<string>();
  for (const { kind, toId } of history.toReversed()) {
    // Whoever names what a roll back has left promotes it. A roll back to what is older than the history takes back one switch.
    const isForward = wereLive.has(toId) && !way.includes(toId);
    if (kind === "rollback" && !isForward) way.splice(way.lastIndexOf(toId));
    way.push(toId);
    wereLive.add(toId);
  }
  const older = startable.filter((id) => !wereLive.has(id));
  const live = history[0]?.toId;
  return [...new Set([...way.toReversed(), ...older])].filter((id) => id !== live && startable.includes(id));
}

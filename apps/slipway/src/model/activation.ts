/** Pure logic that decides which deployment receives an environment's traffic. The state machine applies the decision. */

export type ActivationKind =
  /** A new deployment is ready to go live. */
  | "deploy"
  | "promote"
  | "rollback"
  /** The live deployment is stopped and is being restarted. */
  | "wake";

export interface ActivationInput {
  readonly kind: ActivationKind;
  readonly target: NumberedDeployment;
  readonly live: NumberedDeployment | undefined;
  /**
   * The number of the newest deployment that had started at the time of the last rollback. That deployment and older ones do
   * not go live automatically. Later deployments do, because they were requested after the rollback.
   */
  readonly heldUpTo: number | undefined;
  /** Like `heldUpTo`, but for a promotion or a stop. */
  readonly overruledUpTo?: number;
  /**
   * The deployment that was live when the rollback was accepted. Set only for rollbacks accepted by an earlier Slipway
   * version.
   */
  readonly seen: string | undefined;
}

export interface NumberedDeployment {
  readonly id: string;
  /** The deployment's 1-based sequence number in its environment. Higher is newer. */
  readonly number: number;
}

export type ActivationDecision =
  | "switch"
  /** The target is already live, or a concurrent request changed the live deployment first. */
  | "unchanged"
  /** The target is already live. Only the hold is released. */
  | "confirm"
  /** A rollback, promotion or stop was requested after this deployment, so it goes live only if promoted. */
  | "held"
  /** A later request has taken effect, and this one must not override it. */
  | "superseded";

export function decideActivation(info: ActivationInput): ActivationDecision {
  const { kind, target, live, heldUpTo, overruledUpTo = 0, seen } = info;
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

export interface TrafficSwitchRecord {
  readonly kind: ActivationKind;
  readonly toId: string;
}

/**
 * Returns the deployments that successive rollbacks would return to, in order. Each rollback undoes the last deployment or
 * promotion, so it never returns to a version that was already rolled back. Deployments older than the history come last in
 * the result.
 *
 * `history` contains the environment's latest traffic switches. `startable` contains the deployments that were once live and
 * can be started again. Both lists are ordered newest first.
 */
export function rollbackTargetOrder(
  history: readonly TrafficSwitchRecord[],
  startable: readonly string[],
): readonly string[] {
  const chain: string[] = [];
  const wereLive = new Set<string>();
  for (const { kind, toId } of history.toReversed()) {
    // If the user explicitly rolls back to a version that an earlier rollback replaced, treat that as a promotion. If the
    // target is older than the history, undo only the last switch.
    const isForward = wereLive.has(toId) && !chain.includes(toId);
    if (kind === "rollback" && !isForward) chain.splice(chain.lastIndexOf(toId));
    chain.push(toId);
    wereLive.add(toId);
  }
  const older = startable.filter((id) => !wereLive.has(id));
  const live = history[0]?.toId;
  return [...new Set([...chain.toReversed(), ...older])].filter(
    (id) => id !== live && startable.includes(id),
  );
}

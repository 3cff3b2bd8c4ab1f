/**
 * Holds back the first attempt of a call that was accepted before its service changed deployments, until the call has been
 * checked against the new code. The gate keeps no durable state: after a crash, the next attempt is checked again.
 */
import {
  EVENT_POSITIONS_PER_MS,
  checkCanRunOnDeployment,
  releaseHistory,
  INCOMPATIBLE_UNSENT_CODE,
  eventsAfterOf,
  findRunningAttempt,
  hasRequestedDeployment,
  unreachedAttemptsOf,
  type Effect,
  type Invocation,
  type StartAttemptEffect,
  type Tables,
} from "@holdfast/engine";

import { DelayedAttempts } from "../invoker/delayed-attempts.ts";
import { ReplayChecker } from "../invoker/replay-checker.ts";
import type { TransportDown, DeploymentLink } from "../invoker/transport.ts";
import type { EffectRunner, PartitionProcessor } from "../processor/processor.ts";
import type { EngineAccess } from "./engine-access.ts";

/** Why a call must not start on the current code. `fallback` is an earlier deployment that can run the call. */
export type IncompatibleStartInfo = { readonly reason: string; readonly fallback: string | undefined };

/** Checks a call. `trials` leads to the current code of its service. */
export type StartCompatibilityCheck = (
  engine: EngineAccess,
  row: Readonly<Invocation>,
  checker: ReplayChecker,
) => Promise<IncompatibleStartInfo | undefined>;

export type CompatibilityGateDeps = {
  readonly engine: EngineAccess;
  readonly invoker: EffectRunner;
  readonly check: StartCompatibilityCheck;
  readonly processor: Pick<PartitionProcessor, "clock" | "submit" | "whenLeading">;
  /** Returns the transport of the deployment's attempts. The check shares it, because it precedes one of them. */
  readonly transportFor: (deployment: string) => DeploymentLink | TransportDown;
};

/**
 * Returns the other deployments that have received the service's calls since `createdAt`, newest first. Returns none if the
 * current release was also current at that time.
 */
export function earlierDeployments(tables: Tables, service: string, createdAt: number): readonly string[] {
  const history = releaseHistory(tables, service);
  const last = history?.changes.at(-1);
  if (history === undefined || last === undefined || last.at < createdAt) return [];
  const accepting = history.changes.findLastIndex(({ at }) => at < createdAt);
  if (history.changes[accepting]?.release === last.release) return [];
  const deployments = history.changes
    .slice(Math.max(0, accepting))
    .flatMap(({ release }) => history.releases.find(({ number }) => number === release)?.deployment ?? []);
  return [...new Set(deployments.toReversed())].slice(1);
}

/**
 * Returns the time at which the call was accepted. Events can wait, in a batch or for their turn, before they become an invocation.
 * The position of the last one is not earlier than its arrival.
 */
export function acceptedAt(row: Readonly<Invocation>): number {
  const { source, createdAt } = row;
  const eventsAfter = eventsAfterOf(row);
  if (source.kind !== "event" || eventsAfter === undefined) return createdAt;
  return Math.min(createdAt, Math.floor(eventsAfter / EVENT_POSITIONS_PER_MS));
}

/** Returns true if no code has left a record for the running call, and no request has named its deployment. */
function isUnstarted(row: Readonly<Invocation>): boolean {
  const { attempt, commandCount, retryCount, breaks, events } = row;
  if (commandCount > 1 || hasRequestedDeployment(row)) return false;
  if (attempt === 1 + (unreachedAttemptsOf(row) ?? 0)) return true;
  // An earlier attempt was interrupted, or has failed. A resume resets `retryCount`.
  return (
    retryCount === 0 &&
    !breaks.some(({ why }) => why === "suspended") &&
    !events.some(({ kind }) => kind === "resumed")
  );
}

export class FirstAttemptReplayGate implements EffectRunner {
  readonly #options: CompatibilityGateDeps;
  readonly #held = new DelayedAttempts();
  #isClosed = false;

  constructor(options: CompatibilityGateDeps) {
    this.#options = options;
  }

  perform(effect: Effect): void {
    // An aborted attempt would otherwise keep the deliveries of a later invocation with the same ID.
    if (effect.kind === "abort-attempt") this.#held.remove(effect.id, effect.attempt);
    if (effect.kind === "deliver" && this.#held.hold(effect)) return;
    if (effect.kind !== "start-attempt" || !this.#holds(effect)) this.#options.invoker.perform(effect);
  }

  flush(): void {
    this.#options.invoker.flush();
  }

  send(): void {
    this.#options.invoker.send();
  }

  close(): void {
    this.#isClosed = true;
  }

  #holds(effect: StartAttemptEffect): boolean {
    const { engine, check, transportFor, processor } = this.#options;
    const row = this.#rowOf(effect);
    if (row?.deployment === undefined || !isUnstarted(row)) return false;
    const { service } = row.target;
    if (engine.tables.service(service)?.deployment !== row.deployment) return false;
    if (earlierDeployments(engine.tables, service, acceptedAt(row)).length === 0) return false;
    const transport = transportFor(row.deployment);
    if ("isGone" in transport) return false;
    this.#held.add(effect);
    void check(engine, row, new ReplayChecker(transport, processor.clock))
      .catch((error: unknown) => ({ reason: `the check failed with ${String(error)}`, fallback: undefined }))
      .then((rejection) => processor.whenLeading(() => this.#release(effect, rejection)));
    return true;
  }

  /** Returns undefined if the attempt has ended. */
  #rowOf(effect: StartAttemptEffect): Readonly<Invocation> | undefined {
    return this.#isClosed ? undefined : findRunningAttempt(this.#options.engine.tables, effect);
  }

  #release(effect: StartAttemptEffect, rejection: IncompatibleStartInfo | undefined): void {
    const { engine, invoker, processor } = this.#options;
    const { id, attempt } = effect;
    const held = this.#held.removeEffect(effect);
    const row = this.#rowOf(effect);
    if (held === undefined || row === undefined) return;
    if (rejection === undefined) {
      for (const each of [held.effect, ...held.missed]) invoker.perform(each);
      invoker.send();
      return;
    }
    const { reason, fallback } = rejection;
    const canFallBack =
      fallback !== undefined && checkCanRunOnDeployment(engine.tables, fallback, row) === undefined;
    const next = canFallBack
      ? `It starts on ${fallback} instead`
      : `Register compatible code, then run: holdfast invocations move ${id} --resume`;
    const message = `The call was accepted by an earlier release, and did not start on ${effect.deployment}: ${reason}. ${next}`;
    processor.submit(
      {
        kind: "attempt-lost",
        id,
        attempt,
        code: INCOMPATIBLE_UNSENT_CODE,
        message,
        counted: false,
        pause: true,
        retryDelayMs: -1,
      },
      () => {},
    );
    if (canFallBack) processor.submit({ kind: "resume", id, deployment: fallback }, () => {});
  }
}

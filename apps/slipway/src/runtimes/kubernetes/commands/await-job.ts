/** Follows the Job of a release command or a scheduled command to its end. */

import type { K8sWorkload } from "../desired-objects.ts";
import type { K8sNamespaceCache } from "../namespace-cache.ts";
import { LAST_LINES_MS, type PodLogCollector } from "../pod-logs.ts";
import type { K8sReconciler } from "../reconciler.ts";
import { lastAppExit, podExitReason } from "../start-blockers.ts";
import { commandPodWaitReason, type PodWaitReason, type PodWaitTimer } from "../wait-reasons.ts";
import type { CommandJobOutcomes } from "./job-outcomes.ts";

/** The parts of a region that observe its Jobs. */
export interface CommandJobContext {
  readonly namespace: K8sNamespaceCache;
  readonly reconciler: K8sReconciler;
  readonly outcomes: CommandJobOutcomes;
  readonly logs: PodLogCollector;
  /** Aborts when the region closes. */
  readonly closing: AbortSignal;
  readonly newWaitTimer: () => PodWaitTimer;
  /** Calls `query` after every change and tick, and resolves with its first defined result. Rejects if the region closes. */
  readonly until: <Answer>(query: () => Answer | undefined, signal?: AbortSignal) => Promise<Answer>;
}

interface CommandJobEnd {
  /** Undefined if the cluster interrupted the command. */
  readonly exitCode: number | undefined;
  readonly reason: string;
  /** The output that the pod's status reports. */
  readonly lastLines: readonly string[];
}

/** Resolves when the command has ended and its output is copied, or with the reason why its pod cannot run. */
export async function awaitCommandJob(
  context: CommandJobContext,
  program: K8sWorkload,
  signal: AbortSignal,
): Promise<CommandJobEnd | PodWaitReason> {
  const { namespace, reconciler, outcomes, logs, until } = context;
  const { name, spec } = program;
  const waitTimer = context.newWaitTimer();
  const reported = await until(() => {
    const known = outcomes.outcomeOf(name, reconciler.hasLost(program), Date.now());
    if (known !== undefined) return known;
    const wait = commandWaitReason(context, name);
    const reason = waitTimer.check(wait, Date.now());
    return wait === undefined || reason === undefined ? undefined : { ...wait, reason };
  }, signal);
  if ("stage" in reported) {
    if (reported.culprit !== undefined) await logs.copyTail(reported.culprit);
    return reported;
  }
  const [pod] = namespace.listPods(name);
  await awaitLastLines(context, name, signal);
  const outcome = await outcomes.confirm(name, reported, AbortSignal.any([signal, context.closing]));
  const exit = pod && lastAppExit(pod, spec.memoryBytes);
  const lastLines = exit?.lastLines ?? [];
  return outcome.kind === "exited"
    ? { exitCode: outcome.exitCode, reason: exit?.reason ?? podExitReason(outcome), lastLines }
    : { exitCode: undefined, reason: outcome.reason, lastLines };
}

/** Waits briefly for the rest of the output, if the command with this program name has exited. */
export async function awaitLastLines(
  { logs, until }: CommandJobContext,
  name: string,
  signal?: AbortSignal,
): Promise<void> {
  const latest = Date.now() + LAST_LINES_MS;
  await until(() => !logs.isDraining(name) || Date.now() > latest || undefined, signal);
}

/** Returns what the command with this program name is waiting for, or undefined once it runs. */
export function commandWaitReason(
  { namespace, reconciler }: CommandJobContext,
  name: string,
): PodWaitReason | undefined {
  return commandPodWaitReason(namespace, namespace.listPods(name)[0], reconciler.rejections.get(name));
}

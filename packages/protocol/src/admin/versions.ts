/** Admin API bodies for in-flight invocations and the code versions that they need. */

import { counted, numberText } from "../counted.ts";
import { type CheckReport } from "./check.ts";
import type { RegisterDeploymentResponse } from "./deployments.ts";

/** A name that the newest code passes to `ctx.since`. Those calls can be deleted once `neededBy` and `cannotTell` are both 0. */
export type SinceName = {
  readonly name: string;
  /** The handlers that use the name, as "service/handler". */
  readonly handlers: readonly string[];
  /** The number of in-flight invocations for which `ctx.since` returns false. */
  readonly neededBy: number;
  /** The number of in-flight invocations whose replay ended before the result was known. */
  readonly cannotTell: number;
  /** The ids of some invocations that need the name. */
  readonly examples: readonly string[];
};

/** E.g. "needed by 3". */
export function sinceVerdict({ neededBy, cannotTell }: SinceName): string {
  const parts = [
    ...(neededBy > 0 ? [`needed by ${numberText(neededBy)}`] : []),
    ...(cannotTell > 0 ? [`unknown for ${numberText(cannotTell)}`] : []),
  ];
  return parts.length === 0 ? "can be deleted" : parts.join(", ");
}

export const UNSERVED_CAUSES = ["removed", "unreachable", "handler-gone", "mismatch"] as const;
export type UnservedCause = (typeof UNSERVED_CAUSES)[number];

/** E.g. "12 invocations wait for a version that nobody serves". */
export function unservedHeadline(count: number): string {
  const who = count === 0 ? "No invocation waits" : counted(count, "invocation waits", "invocations wait");
  return `${who} for a version that nobody serves`;
}

/** Returns true if, according to its dry run, a registration may change the code that in-flight invocations run on. */
export function mayConcernOpenWork({ changes }: RegisterDeploymentResponse, isForced: boolean): boolean {
  return changes.some(({ change }) => change === "updated" || (change === "unchanged" && isForced));
}

/** Describes what will happen to the checked in-flight invocations if the registration from this dry run is performed. */
export function takeOverSentences(
  { changes, deployment }: RegisterDeploymentResponse,
  { total, stop, cannotTell }: CheckReport,
): readonly string[] {
  if (total === 0) return [];
  const taking = changes.flatMap(({ service, takingOver = [] }) =>
    takingOver.map((name) => `${service}/${name}`),
  );
  const own = deployment?.activeInvocations ?? 0;
  const sentences = [];
  if (own > 0)
    sentences.push(
      `${counted(own, "is", "are")} bound to this address, where there is no other code.` +
        (stop > 0
          ? " An invocation whose journal does not match waits until compatible code is registered with force. One for which the code throws a TerminalError fails."
          : ""),
    );
  if (taking.length > 0)
    sentences.push(
      `Compatible invocations of ${taking.join(", ")} move to this code automatically. The rest stay on their deployment: keep it until it has drained.`,
    );
  else if (own === 0)
    sentences.push("They are pinned, so all stay on their deployment: keep it until it has drained.");
  if (stop + cannotTell > 0)
    sentences.push(
      "Delayed and queued calls that have not started do not stay: they start on this code, whatever their verdict.",
    );
  return sentences;
}

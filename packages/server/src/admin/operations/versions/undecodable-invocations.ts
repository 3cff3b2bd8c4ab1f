/**
 * Resumes invocations that paused because their code lacked a struct field. During a rolling update, such an attempt can reach an
 * old process after the registration, so no later registration would check the invocation again.
 */

import {
  checkCanRunOnDeployment,
  hasRequestedDeployment,
  type Invocation,
  isPausedByOperator,
} from "@holdfast/engine";

import type { EngineAccess } from "../../../runtime/index.ts";
import { isFullyReplayed } from "../check/compatibility-check.ts";
import { allDeployments } from "../registry/deployment-lookup.ts";
import { moveInvocations } from "./move-invocations.ts";
import { hasProgressed, isUndecodable } from "./unserved-invocations.ts";

/**
 * Resumes each invocation whose own deployment can now replay it. One that has recorded nothing can also move to the current
 * deployment of its service, like a queued call.
 */
export async function resumeDecodableInvocations(
  engine: EngineAccess,
  isStopped: () => boolean,
): Promise<void> {
  const { tables } = engine;
  for (const { id, manifest, live } of allDeployments(tables)) {
    if (manifest.evolvesStructs !== true || live === 0) continue;
    const current = manifest.services.flatMap(({ name }) => tables.service(name)?.deployment ?? []);
    for (const to of new Set([id, ...current])) {
      const canMove = (row: Readonly<Invocation>): boolean =>
        !hasProgressed(row) &&
        !hasRequestedDeployment(row) &&
        tables.service(row.target.service)?.deployment === to &&
        checkCanRunOnDeployment(tables, to, row) === undefined;
      if (isStopped()) return;
      await moveInvocations(engine, to, {
        filter: { deployment: id, status: ["paused"] },
        isReplayOnly: true,
        isStopped,
        takes: (_row, verdict) => isFullyReplayed(verdict),
        isLeftOut: (row) => !isUndecodable(row) || isPausedByOperator(row) || (to !== id && !canMove(row)),
      });
    }
  }
}

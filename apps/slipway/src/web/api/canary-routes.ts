import { z } from "zod";

import type { CanaryAction } from "../../operations/canary-view.ts";
import type { ApiBackend } from "./api-backend.ts";
import { ifRevision, reasonSchema } from "./field-schemas.ts";
import { route, type ApiRoute } from "./route.ts";

const SUMMARIES: Readonly<Record<CanaryAction, string>> = {
  promote: "Skips the remaining steps of a canary rollout. Returns when the deployment is live.",
  pause: "Keeps a canary rollout at its current step. An unhealthy canary is still rolled back.",
  resume: "Resumes a paused canary rollout.",
  abort: "Routes all traffic back to the live version, drains the canary and cancels its deployment.",
};

/** Routes that control a canary rollout. The `canary` field of a deployment describes the rollout. */
export function canaryRoutes({ canaries, environments }: ApiBackend): readonly ApiRoute[] {
  return (Object.keys(SUMMARIES) as CanaryAction[]).map((action) =>
    route({
      method: "POST",
      path: `/v1/deployments/{deployment}/canary/${action}`,
      summary: SUMMARIES[action],
      role: "deploy",
      scope: "deployment",
      body: z.strictObject({ ifRevision, reason: reasonSchema.exactOptional() }),
      handle: ({ params, body, actor, signal }) =>
        environments.withPlanOf(params.deployment, () =>
          canaries.act(action, params.deployment, { ...body, actor }, signal),
        ),
    }),
  );
}

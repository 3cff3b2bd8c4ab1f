/** Serves this partition's part of the requests about deployments, checks and rollbacks. */

import type { EngineAccess } from "../../engine/engine-access.ts";
import { serveJob, serveStream } from "../../engine/partition-jobs.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { CHECK } from "../check/check-route.ts";
import { checkInvocations } from "../check/check.ts";
import { JOURNALS, piecesOf } from "../check/journals-route.ts";
import { ownUse, USE } from "../deployments/deployment-use.ts";
import { serveFailures } from "./failed-everywhere.ts";
import { NOT_BEGUN, ownNotBegun } from "./roll-back.ts";
import { JUDGE_BACK, judgeOwn } from "./roll-backs.ts";
import { ownUnserved, UNSERVED } from "./routes.ts";
import { ownSinceUses, SINCE_USES } from "./since-names.ts";

export function serveVersionJobs(engine: EngineAccess, settings: AdminSettings): void {
  const { closing } = settings;
  serveJob(engine, closing, USE, (withReleases) => ownUse(engine, settings, withReleases));
  serveJob(engine, closing, UNSERVED, () => ownUnserved(engine, settings));
  serveJob(engine, closing, SINCE_USES, (_, isStopped) => ownSinceUses(engine, { isStopped }));
  serveJob(engine, closing, CHECK, ({ code, options }, isStopped) =>
    checkInvocations(engine, code, { ...options, isStopped }),
  );
  serveStream(engine, closing, JOURNALS, ({ filter, options }) => piecesOf(engine, filter, options));
  serveJob(engine, closing, JUDGE_BACK, ({ code, wanted }, isStopped) =>
    judgeOwn(engine, code, wanted, isStopped),
  );
  serveJob(engine, closing, NOT_BEGUN, (services) => ownNotBegun(engine, services));
  serveFailures(engine, closing);
}

import type { BuildRequest } from "../model/interfaces/builder.ts";
import type { LimitWatch } from "./build-limits.ts";
import type { BuildLog } from "./build-log.ts";

/** The state shared by the steps of one build. */
export interface Build {
  readonly request: BuildRequest;
  readonly root: string;
  readonly log: BuildLog;
  readonly watch: LimitWatch;
  readonly signal: AbortSignal;
}

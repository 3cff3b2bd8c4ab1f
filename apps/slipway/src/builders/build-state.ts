import type { BuildRequest } from "../model/interfaces/builder.ts";
import type { LimitMonitor } from "./build-limits.ts";
import type { BuildLog } from "./build-log.ts";

/** The state shared by the steps of one build. */
export interface BuildState {
  readonly request: BuildRequest;
  readonly root: string;
  readonly log: BuildLog;
  readonly watch: LimitMonitor;
  readonly signal: AbortSignal;
}

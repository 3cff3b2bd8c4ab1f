/** The facts about services that outlive the deployments which caused them. Every partition has a copy. */
import type { StoppedTrigger } from "@holdfast/protocol";

export type Retirement = {
  readonly service: string;
  readonly at: number;
  /** The deployment that served the service when it was retired, or "". No other deployment is routed its work. */
  readonly deployment: string;
};

/** A rename that a manifest has declared. Both names have the form "service/handler". */
export type HandlerRename = {
  readonly from: string;
  readonly to: string;
  /** Set if `from` has become the name of another handler: the position of the newest event at that time. */
  readonly until?: number;
};

export type RoutingFacts = {
  readonly retired: readonly Retirement[];
  /** Oldest first. */
  readonly renames: readonly HandlerRename[];
  readonly stopped: readonly StoppedTrigger[];
};

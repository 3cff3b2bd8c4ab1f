/** The facts about services that outlive the deployments which caused them. Every partition has a copy. */
import type { StoppedTrigger } from "@holdfast/protocol";

export type Retirement = {
  readonly service: string;
  readonly at: number;
  /** The deployment that served the service when it was retired, or "". No other deployment is routed its work. */
  readonly deployment: string;
};

/** A rename that manifests have declared or implied. Both names have the form "service/handler". */
export type HandlerRename = {
  readonly from: string;
  readonly to: string;
  /** Set if the rename applies only to the events up to this position, for example because `from` now names another handler. */
  readonly until?: number;
};

export type TriggerStop = StoppedTrigger & {
  /** The deployments that the rollback left. A return to one of them undoes the rollback, and ends the stop. */
  readonly rolledBackFrom?: readonly string[];
  /** The position of the last event before the stop ended. An ended stop still records that the triggers are related. */
  readonly until?: number;
};

export type RoutingFacts = {
  readonly retired: readonly Retirement[];
  /** Oldest first. */
  readonly renames: readonly HandlerRename[];
  readonly stopped: readonly TriggerStop[];
};

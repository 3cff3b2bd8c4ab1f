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
  /** Set if a release has started the trigger again. The stop then only records that the triggers belong to one application. */
  readonly isLifted?: true;
};

export type RoutingFacts = {
  readonly retired: readonly Retirement[];
  /** Oldest first. */
  readonly renames: readonly HandlerRename[];
  readonly stopped: readonly TriggerStop[];
};

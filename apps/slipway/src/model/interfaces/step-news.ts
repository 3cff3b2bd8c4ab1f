/** What a step of a deployment has come to, for whoever watches. */
export interface StepNews {
  readonly deployment: string;
  /** Milliseconds since the Unix epoch. */
  readonly at: number;
  readonly step: string;
  /** The same in all executions of the step. */
  readonly key: string;
  /** "recalled": it had ended before a crash kept the engine from recording that. */
  readonly event: "begin" | "done" | "failed" | "recalled";
  /** For people. */
  readonly note?: string;
}

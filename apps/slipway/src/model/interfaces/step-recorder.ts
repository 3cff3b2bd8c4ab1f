/** One execution of one durable step. */
export interface DeployStepExecution {
  readonly deployment: string;
  /** The user-visible name, such as "build" or "start fra". */
  readonly name: string;
  readonly key: string;
}

/**
 * Records step results. If a step finished but a crash prevented the engine from recording it, the recorder supplies the
 * result.
 */
export interface DeployStepStore {
  /**
   * Runs `work`, or returns the recorded result if the step has already finished. `describe` formats the result for users.
   *
   * The effects of `work` must outlive the process. Change in-memory state outside `work`, so that it happens on every
   * execution.
   */
  record<Result>(
    step: DeployStepExecution,
    work: () => Result | Promise<Result>,
    describe?: (result: Result) => string,
  ): Promise<Result>;
}

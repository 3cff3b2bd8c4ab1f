/** One execution of one durable step. */
export interface StepExecution {
  readonly deployment: string;
  /** Shown to people: "build", "start fra". */
  readonly name: string;
  /** Constant over all executions of the step. */
  readonly key: string;
}

/**
 * Records the results of steps, and returns them for steps that had finished before a crash kept the engine from recording them.
 */
export interface StepRecorder {
  /**
   * Runs `work`, unless this step has finished before; then its result is returned again. `describe` is for people.
   *
   * What `work` changes has to outlive the process. What is only in memory is to be changed beside it, every time.
   */
  record<Result>(
    step: StepExecution,
    work: () => Result | Promise<Result>,
    describe?: (result: Result) => string,
  ): Promise<Result>;
}

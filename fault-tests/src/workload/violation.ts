/** A violated guarantee. A single violation fails the run. */
export type Violation = {
  /**
   * - lost: acknowledged work is missing or did not complete
   * - duplicate: work that was recorded as done ran again
   * - early: a timer fired before it was due
   * - wrong: a response, order or value is incorrect
   * - stuck: the engine did not restart, exit or respond as required
   */
  readonly kind: "lost" | "duplicate" | "early" | "wrong" | "stuck";
  readonly text: string;
};

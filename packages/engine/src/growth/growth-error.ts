/** The data cannot be divided in its current state. The old partitions are unchanged. */
export class GrowthError extends Error {
  override readonly name = "GrowthError";
  readonly hint: string;

  constructor(message: string, hint: string) {
    super(message);
    this.hint = hint;
  }
}

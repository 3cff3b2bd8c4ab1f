/** A seeded bug: a plausible mistake in one place of the product. */
export type Mutant = {
  readonly name: string;
  /** What the line protects, in one sentence. */
  readonly breaks: string;
  /** From the root of the repository. */
  readonly file: string;
  /** Text that is in the file once. */
  readonly find: string;
  readonly replace: string;
  /** Only the seeds and histories of this theme (`themes.ts`) can find it. */
  readonly theme?: string;
};

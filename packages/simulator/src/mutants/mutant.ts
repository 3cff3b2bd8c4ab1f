/** A seeded bug: a plausible mistake at one location in the product. */
export type Mutant = {
  readonly name: string;
  /** A one-sentence description of the resulting misbehavior. */
  readonly breaks: string;
  /** The path relative to the repository root. */
  readonly file: string;
  /** The text to replace, which must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
  /** If set, only the seeds and histories of this theme (`themes.ts`) can detect the bug. */
  readonly theme?: string;
};

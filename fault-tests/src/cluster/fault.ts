/** Something that goes wrong for a while. */
export type Fault = {
  /** As the report counts it: "a server was killed". */
  readonly name: string;
  readonly begin: () => Promise<void>;
  /** Everything is as before. Returns whether the fault was observed. */
  readonly end: () => Promise<boolean>;
};

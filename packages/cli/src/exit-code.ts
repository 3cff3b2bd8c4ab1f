/** Exit codes of the process. Scripts may rely on them; docs/reference/cli.md lists them. */
export const ExitCode = {
  ok: 0,
  /** The command or a handler failed. */
  failed: 1,
  /** The command line is not valid. Nothing was done. */
  usage: 2,
  notFound: 3,
  /**
   * The current state does not allow the operation: the item already exists, has changed or has completed, or several items
   * match.
   */
  conflict: 4,
  unreachable: 5,
  /** repair: questions are open. The work without questions was repaired. */
  needsAnswers: 6,
  /** serve, dev: cannot listen on an address. */
  addressUnavailable: 10,
  /** serve, dev, doctor: another process uses the data directory. */
  directoryLocked: 11,
  /** serve, dev, doctor, backup: the data is damaged. */
  dataDamaged: 12,
  /** serve, dev, doctor: the data has a format that this version does not support. */
  dataUnsupported: 13,
  /** serve, dev: the engine has stopped. A restart recovers everything that is durable. */
  engineFailed: 70,
} as const;

export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** Exit codes of the process. Scripts may rely on them; docs/cli.md lists them. */
export const ExitCode = {
  ok: 0,
  /** The command failed, or a handler ended with a failure. */
  failed: 1,
  /** The command line is not valid. Nothing was done. */
  usage: 2,
  notFound: 3,
  /** The present state does not allow it: it exists already, has changed, has completed, or several match. */
  conflict: 4,
  unreachable: 5,
  /** serve, dev: cannot listen on an address. */
  addressUnavailable: 10,
  /** serve, dev, doctor: another process uses the data directory. */
  directoryLocked: 11,
  /** serve, dev, doctor, backup: the data is damaged. */
  dataDamaged: 12,
  /** serve, dev, doctor: the data has a format that this version does not support. */
  dataUnsupported: 13,
  /** serve, dev: the engine has stopped. Start it again: it recovers everything that is durable. */
  engineFailed: 70,
} as const;

export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

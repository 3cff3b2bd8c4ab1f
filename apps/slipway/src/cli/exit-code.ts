/** Exit codes of all commands. Scripts may rely on them; docs/slipway/commands.md lists them. */
export const ExitCode = {
  /** Success. For a deployment, this means that it is live. */
  ok: 0,
  failed: 1,
  /** The command line is invalid. Nothing was changed. */
  usage: 2,
  /** The deployment, rollback or promotion was cancelled, or a later request has taken effect instead. */
  overtaken: 3,
  /** Slipway is not running at the target address or data directory. */
  notRunning: 4,
  /** Interrupted with Ctrl-C. A deployment that was being watched continues. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

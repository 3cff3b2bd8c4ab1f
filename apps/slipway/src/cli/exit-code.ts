/** Exit codes of all commands. Scripts may rely on them; docs/slipway/commands.md lists them. */
export const ExitCode = {
  /** Done. Of a deployment: it is live. */
  ok: 0,
  failed: 1,
  /** The command line is not valid. Nothing was done. */
  usage: 2,
  /** The deployment, rollback or promotion was cancelled, or a later request has taken effect instead. */
  overtaken: 3,
  /** No Slipway runs there. */
  notRunning: 4,
  /** Ctrl-C. A deployment that was watched goes on. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

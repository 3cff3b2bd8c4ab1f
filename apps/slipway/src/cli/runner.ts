import type { CommandContext } from "./command-context.ts";

/** The implementation of a command. Returns the exit code, or nothing on success. */
export type CommandHandler<Args extends readonly unknown[]> = (
  context: CommandContext,
  ...args: Args
) => Promise<number | undefined | void> | number | void;

/** Creates a command's action handler. `work` receives the command-line arguments followed by the options. */
export type CommandRunner = <Args extends readonly unknown[]>(
  work: CommandHandler<Args>,
) => (...input: unknown[]) => Promise<void>;

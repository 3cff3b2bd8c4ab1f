import type { CommandContext } from "./command-context.ts";

/** What a command does. Its result is the exit code; without one, all went well. */
export type Work<Args extends readonly unknown[]> = (
  context: CommandContext,
  ...args: Args
) => Promise<number | undefined | void> | number | void;

/** Makes the action of a command. The work gets the arguments of the command line, and then the options. */
export type Runner = <Args extends readonly unknown[]>(
  work: Work<Args>,
) => (...given: unknown[]) => Promise<void>;

import { formatCommand, type CliInvocation } from "../text/report.ts";
import type { SlipwayClient } from "../web/api/client.ts";
import type { CliProcess } from "./cli-process.ts";
import {
  connectionFlags,
  findSlipway,
  retryBehindProxy,
  type ConnectionOptions,
  type ServerConnection,
} from "./connection.ts";

/** Options that every command takes. */
export interface GlobalCliOptions extends ConnectionOptions {
  readonly config?: string;
  readonly json?: boolean;
}

/** Gives a command access to its caller, its options and the Slipway server. */
export class CommandContext {
  readonly caller: CliProcess;
  readonly options: GlobalCliOptions;
  /** The command-line arguments, as given. */
  readonly line: readonly string[];
  #found: ServerConnection | undefined = undefined;

  constructor(caller: CliProcess, options: GlobalCliOptions, line: readonly string[] = []) {
    this.line = line;
    this.caller = caller;
    this.options = options;
  }

  /** The Slipway server that the command targets. Throws `NotRunningError`. */
  get slipway(): ServerConnection {
    const { environment, folder, printError } = this.caller;
    // With --json, standard error holds only the final error.
    const onWait = (message: string): void => void (this.options.json !== true && printError(message));
    return (this.#found ??= findSlipway(this.options, environment, folder, (send) =>
      retryBehindProxy(send, onWait),
    ));
  }

  /** Discards the cached connection, because Slipway may have restarted. */
  resetConnection(): void {
    this.#found = undefined;
  }

  get client(): SlipwayClient {
    return this.slipway.client;
  }

  get words(): CliInvocation {
    return { program: this.caller.program, flags: connectionFlags(this.options, this.caller.folder) };
  }

  /** Formats another command so that the user can copy and run it. */
  command(text: string): string {
    return formatCommand(this.words, text);
  }

  print(text: string): void {
    this.caller.terminal.screen.write(`${text}\n`);
  }

  /** Prints a result as JSON with --json, and as text otherwise. */
  result(value: unknown, text: () => string): void {
    this.print(this.options.json === true ? JSON.stringify(value, null, 2) : text());
  }
}

/** The implementation of a command. Returns the exit code, or nothing on success. */
export type CommandHandler<Args extends readonly unknown[]> = (
  context: CommandContext,
  ...args: Args
) => Promise<number | undefined | void> | number | void;

/** Creates a command's action handler. `work` receives the command-line arguments followed by the options. */
export type CommandRunner = <Args extends readonly unknown[]>(
  work: CommandHandler<Args>,
) => (...input: unknown[]) => Promise<void>;

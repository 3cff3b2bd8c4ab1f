import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { addAbortListener } from "node:events";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";

import { killWindowsProcessTree } from "../processes/kill-windows-tree.ts";
import { signalProcessGroup } from "../processes/process-group.ts";

/**
 * Git settings for every command. Together with the environment in `startGit`, they disable hooks and keep system and user
 * settings from affecting a push.
 */
const SETTINGS = [
  "core.hooksPath=/dev/null",
  "safe.directory=*",
  "core.fsync=committed,reference",
  "gc.autoDetach=false",
  "gc.cruftPacks=true",
  "protocol.allow=never",
];

const ERROR_BYTES_MAX = 16 * 1024;

export interface GitOptions {
  /** Output beyond this size is discarded. */
  readonly outputBytesMax?: number;
  readonly environment?: Readonly<Record<string, string>>;
  /** The working directory. */
  readonly directory?: string;
  readonly input?: AsyncIterable<Uint8Array> | undefined;
  /** Kills Git and its helper processes. */
  readonly signal?: AbortSignal;
}

export class NoGitError extends Error {
  override readonly name = "NoGitError";

  constructor() {
    super("Git is not installed on the Slipway server. Install it there, or use: slipway deploy");
  }
}

/** Starts Git without a shell, so branch names are only ever passed as arguments. */
function startGit(args: readonly string[], options: GitOptions): ChildProcessWithoutNullStreams {
  const settings = SETTINGS.flatMap((setting) => ["-c", setting]);
  return spawn("git", [...settings, ...args], {
    cwd: options.directory,
    detached: options.signal !== undefined && process.platform !== "win32",
    env: {
      PATH: process.env["PATH"],
      GIT_CONFIG_NOSYSTEM: "1",
      GIT_CONFIG_GLOBAL: "/dev/null",
      GIT_TERMINAL_PROMPT: "0",
      LC_ALL: "C",
      ...options.environment,
    },
  });
}

export async function runGit(args: readonly string[], options: GitOptions = {}): Promise<string> {
  options.signal?.throwIfAborted();
  const git = startGit(args, options);
  using _killOnAbort =
    options.signal &&
    addAbortListener(options.signal, () =>
      process.platform === "win32" ? killWindowsProcessTree(git) : signalProcessGroup(git.pid, "SIGKILL"),
    );
  const output = collect(git.stdout, options.outputBytesMax);
  const errors = collect(git.stderr, ERROR_BYTES_MAX);
  const [code] = await Promise.all([waitForExit(git), feed(git.stdin, options.input ?? [])]);
  if (code === 0) return output;
  throw new Error(`git ${args.find((arg) => !arg.startsWith("-"))} failed: ${(await errors).trim()}`);
}

/** Calls `onLine` for each line that Git prints. If `onLine` throws, Git is killed. */
export async function forEachGitOutputLine(
  args: readonly string[],
  options: Pick<GitOptions, "environment">,
  onLine: (line: string) => void,
): Promise<void> {
  const git = startGit(args, options);
  const errors = collect(git.stderr, ERROR_BYTES_MAX);
  const read = async (): Promise<void> => {
    for await (const line of createInterface({ input: git.stdout })) onLine(line);
  };
  try {
    const [code] = await Promise.all([waitForExit(git), read()]);
    if (code !== 0) throw new Error(`git ${args[0]} failed: ${(await errors).trim()}`);
  } finally {
    git.kill("SIGKILL");
    git.stdout.destroy();
  }
}

/** Consumes the whole input even if Git rejects it, because a client reads the response only after it has sent everything. */
async function feed(stdin: Writable, input: AsyncIterable<Uint8Array> | readonly never[]): Promise<void> {
  stdin.on("error", () => undefined); // Git's exit code reports the failure.
  try {
    for await (const chunk of input) await new Promise((resolve) => stdin.write(chunk, resolve));
  } finally {
    stdin.end();
  }
}

/** Resolves with the exit code. Rejects with `NoGitError` if Git is not installed. */
function waitForExit(git: ChildProcessWithoutNullStreams): Promise<number | null> {
  return new Promise((resolve, reject) => {
    git.once("error", (error: NodeJS.ErrnoException) =>
      reject(error.code === "ENOENT" ? new NoGitError() : error),
    );
    git.once("close", resolve);
  });
}

async function collect(
  stream: AsyncIterable<Uint8Array>,
  bytesMax = Number.POSITIVE_INFINITY,
): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    if (bytes < bytesMax) chunks.push(chunk.subarray(0, bytesMax - bytes));
    bytes += chunk.length;
  }
  return Buffer.concat(chunks).toString("utf8");
}

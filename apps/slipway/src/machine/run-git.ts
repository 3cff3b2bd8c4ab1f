import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";

/** Settings of the machine and its users must not change what a push does, and hooks are not run. */
const SETTINGS = [
  "core.hooksPath=/dev/null",
  "safe.directory=*",
  "gc.autoDetach=false",
  "protocol.allow=never",
];

export interface GitOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** The machine has no Git. */
export class NoGitError extends Error {
  override readonly name = "NoGitError";

  constructor() {
    super("The machine that Slipway runs on has no git. Install it there, or use: slipway deploy");
  }
}

/** Starts Git without a shell: names of branches are only ever arguments. */
export function startGit(args: readonly string[], options: GitOptions = {}): ChildProcessWithoutNullStreams {
  const settings = SETTINGS.flatMap((setting) => ["-c", setting]);
  return spawn("git", [...settings, ...args], {
    env: {
      PATH: process.env["PATH"],
      GIT_CONFIG_NOSYSTEM: "1",
      GIT_CONFIG_GLOBAL: "/dev/null",
      GIT_TERMINAL_PROMPT: "0",
      LC_ALL: "C",
      ...options.environment,
    },
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
}

/** Runs Git to its end. Resolves with what it prints. */
export async function runGit(args: readonly string[], options: GitOptions = {}): Promise<string> {
  const git = startGit(args, options);
  git.stdin.end();
  const output = collect(git.stdout);
  const errors = collect(git.stderr);
  const code = await endOf(git);
  if (code === 0) return output;
  throw new Error(`git ${args.find((arg) => !arg.startsWith("-"))} failed: ${(await errors).trim()}`);
}

/** Resolves with the exit code. Rejects with `NoGitError` if there is no Git. */
export function endOf(git: ChildProcessWithoutNullStreams): Promise<number | null> {
  return new Promise((resolve, reject) => {
    git.once("error", (error: NodeJS.ErrnoException) =>
      reject(error.code === "ENOENT" ? new NoGitError() : error),
    );
    git.once("close", resolve);
  });
}

async function collect(stream: AsyncIterable<Uint8Array>): Promise<string> {
  const pieces: Uint8Array[] = [];
  for await (const piece of stream) pieces.push(piece);
  return Buffer.concat(pieces).toString("utf8");
}

// Runs a child in its own process group, so that none of its descendants outlives it after a normal exit, a timeout or an
// interrupted test run.

import { type ChildProcess, spawn } from "node:child_process";

import { ROOT } from "../source-files.ts";

const STOP_GRACE_MS = 1_000;
const TIMEOUT_GRACE_MS = 30_000;
const POLL_MS = 2_000;
const OUTPUT_CHARS_MAX = 4_000_000;

export interface CommandOutcome {
  /** Undefined if the process was killed by a signal. */
  readonly exitCode: number | undefined;
  /** The process's stdout and stderr, in order of arrival. */
  readonly output: string;
  readonly timedOut: boolean;
}

const running = new Set<ChildProcess>();
let isStopping = false;

export interface NodeOptions {
  /** Is polled. If it returns true, the child is terminated before the timeout. */
  readonly hangs?: () => boolean;
  /** The time that a terminated child has to save its logs and remove its files, before it is killed. */
  readonly graceMs?: number;
  /** Additional environment variables. */
  readonly environment?: Readonly<NodeJS.ProcessEnv>;
}

/** Runs the current Node binary with `args`. */
export function runNode(
  args: readonly string[],
  timeoutMs: number,
  { hangs = () => false, graceMs = TIMEOUT_GRACE_MS, environment }: NodeOptions = {},
): Promise<CommandOutcome> {
  const env: NodeJS.ProcessEnv = { ...process.env, ...environment, FORCE_COLOR: "0" };
  delete env["NODE_TEST_CONTEXT"];
  // The SDK would report the commit of a CI run as the release name of every endpoint.
  for (const name of ["GITHUB_SHA", "CI_COMMIT_SHA", "GIT_COMMIT"]) delete env[name];
  const child = spawn(process.execPath, [...args], {
    cwd: ROOT,
    detached: process.platform !== "win32",
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  running.add(child);

  let output = "";
  let timedOut = false;
  const collect = (chunk: string): void => {
    if (output.length < OUTPUT_CHARS_MAX) output += chunk;
  };
  child.stdout.setEncoding("utf8").on("data", collect);
  child.stderr.setEncoding("utf8").on("data", collect);

  let deadline = performance.now() + timeoutMs;
  const timer = setInterval(
    () => {
      if (performance.now() < deadline && (timedOut || !hangs())) return;
      signalGroup(child, timedOut ? "SIGKILL" : "SIGTERM");
      timedOut = true;
      deadline = performance.now() + graceMs;
    },
    Math.min(POLL_MS, timeoutMs),
  );

  return new Promise((resolve, reject) => {
    child.on("error", reject);
    // Kill the group first. A grandchild may still hold the pipes, and "close" would wait for it.
    child.on("exit", () => signalGroup(child, "SIGKILL"));
    child.on("close", (code) => {
      clearInterval(timer);
      running.delete(child);
      // An interrupted child has no outcome, so that the caller neither records a failure nor starts the next child.
      if (!isStopping) resolve({ exitCode: code ?? undefined, output, timedOut });
    });
  });
}

/** Installs signal handlers that stop all running children and then exit with the conventional code for the signal. */
export function stopChildrenOnSignal(): void {
  const codes = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;
  for (const [signal, code] of Object.entries(codes)) {
    process.on(signal, () => {
      // Ignore a second signal, which would otherwise end this process before its children.
      if (isStopping) return;
      isStopping = true;
      for (const child of running) signalGroup(child, "SIGTERM");
      setTimeout(() => {
        for (const child of running) signalGroup(child, "SIGKILL");
        process.exit(code);
      }, STOP_GRACE_MS);
    });
  }
}

function signalGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return;
  try {
    if (process.platform === "win32") child.kill(signal);
    else process.kill(-child.pid, signal);
  } catch {
    // The process group has already exited.
  }
}

/**
 * Lets a child process outlive the Slipway process that started it.
 *
 * The child listens on a local socket. Each connection to that socket is called a holder. When the last holder disconnects,
 * normally or through kill -9, the child keeps running as long as the next Slipway process can still find and adopt it. Once
 * that is no longer possible, `onAbandoned` is called so that the child exits.
 *
 * A file in the data directory stores the socket's path. Slipway writes this file before it spawns the child. If Slipway
 * dies between those two steps, the next Slipway process finds a socket that either responds or never will. This is safe for
 * two reasons: a child must not start any work before it has a holder, and a socket is never looked up again once the file
 * names a different one.
 *
 * The file also records its own inode and location, so it becomes invalid when it is copied or moved. A Slipway process that
 * runs on a copy of a data directory therefore does not adopt the children of the original. Those children exit when the
 * original directory is deleted or replaced.
 */

import { spawn, type StdioOptions } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { flushCompileCache, getCompileCacheDir } from "node:module";
import { connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, parse } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

/** How long a process keeps running without a holder, unless its starter sets a limit. */
export const DETACHED_LINGER_MS = Number.POSITIVE_INFINITY;

/** The timeout for a new process to accept a holder. */
const START_MS_MAX = 30_000;
/** The interval at which a process without a holder checks whether its lifeline file still points to its socket. */
const POLL_MS = 500;
/** The delay between attempts to connect to a starting process. */
const CONNECT_PAUSE_MS = 10;
/** The maximum length of the temporary directory's path. Systems allow about 100 bytes for a whole socket path. */
const FOLDER_BYTES_MAX = 80;
/** The error codes that mean that a socket's process has exited. */
const GONE = new Set(["ENOENT", "ECONNREFUSED"]);
/** The error codes that mean that a file no longer exists. */
const MISSING = new Set(["ENOENT", "ENOTDIR"]);

export interface LifelineServerOptions {
  /** The program's arguments, as passed by `startDetachedProcess`. */
  readonly words: readonly string[];
  /** Called for each new holder. Both sides may write to the connection. */
  readonly onHolder: (holder: Socket) => void;
  /** Called once, when the process has no holder and either can no longer be found or has exceeded its linger time. */
  readonly onAbandoned: () => void;
}

/** The child process's end of a lifeline. It listens on the socket and tracks the holders. */
export class DetachedProcessSocket {
  /** How long the process keeps running without a holder, in milliseconds. */
  readonly lingerMs: number;
  readonly #socket: string;
  readonly #file: string;
  readonly #options: LifelineServerOptions;
  readonly #server: Server;
  readonly #holders = new Set<Socket>();
  #alone: NodeJS.Timeout | undefined = undefined;
  #isClosed = false;

  private constructor(options: LifelineServerOptions) {
    const [socket = "", lingerMs, file = ""] = options.words;
    this.#socket = socket;
    this.lingerMs = Number(lingerMs);
    this.#file = file;
    this.#options = options;
    this.#server = createServer((holder) => this.#hold(holder));
  }

  /** Resolves when holders can connect. */
  static async open(options: LifelineServerOptions): Promise<DetachedProcessSocket> {
    flushCompileCache(); // Flush now, because the cache is lost if this process is killed.
    const line = new DetachedProcessSocket(options);
    // Keep the file open, so that the system cannot reuse its inode number for a copy.
    if (process.platform !== "win32" && existsSync(line.#file)) openSync(line.#file, "r");
    await new Promise<void>((resolve, reject) => {
      line.#server.on("error", reject).listen(line.#socket, resolve);
    });
    line.#wait(performance.now() + START_MS_MAX);
    return line;
  }

  /** Disconnects all holders and removes the socket. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#alone);
    this.#server.close();
    for (const holder of this.#holders) holder.end();
    removeSocket(this.#socket);
  }

  #hold(holder: Socket): void {
    clearTimeout(this.#alone);
    this.#holders.add(holder);
    holder.on("error", () => undefined); // A "close" event follows.
    holder.once("close", () => {
      this.#holders.delete(holder);
      if (this.#holders.size === 0 && !this.#isClosed) this.#wait(performance.now() + this.lingerMs);
    });
    this.#options.onHolder(holder);
  }

  #wait(until: number): void {
    const check = (): void => {
      if (performance.now() >= until || !this.#canBeFound()) this.#options.onAbandoned();
      else this.#wait(until);
    };
    this.#alone = setTimeout(check, Math.max(0, Math.min(until - performance.now(), POLL_MS)));
  }

  #canBeFound(): boolean {
    try {
      if (readSocketPath(this.#file) !== this.#socket) return false;
      if (process.platform === "win32" || existsSync(this.#socket)) return true;
      // Recreate the socket. Systems delete temporary files after a few days.
      removeSocket(this.#socket);
      mkdirSync(dirname(this.#socket), { mode: 0o700 });
      this.#server.close().listen(this.#socket);
    } catch {
      // A transient disk error must not stop an application.
    }
    return true;
  }
}

export interface DetachedProcessSpec {
  /** The module's path. Its arguments are the socket path, the linger time in milliseconds, `file`, and then `args`. */
  readonly module: string;
  readonly args: readonly string[];
  /** The file that stores the socket's path for `reconnectDetachedProcess`. */
  readonly file: string;
  readonly directory: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly stdio: StdioOptions;
  readonly lingerMs?: number;
  /**
   * A custom launcher that starts the program from another process, given its Node arguments. By default, this process
   * starts the program.
   */
  readonly launch?: (args: readonly string[]) => void;
}

/**
 * Starts a program that opens a `DetachedProcessSocket`, and connects to it as a holder. Resolves with the connection. Closing the
 * connection releases the program.
 *
 * @throws Error if the program exits before the connection is established.
 */
export async function startDetachedProcess(program: DetachedProcessSpec): Promise<Socket> {
  const { module, args, file, lingerMs = DETACHED_LINGER_MS } = program;
  const last = findSocketPath(file);
  if (last !== undefined) removeSocket(last); // The previous process has exited. If it was killed, it could not remove its socket.
  const socket = newSocketPath();
  writeFileSync(`${file}.new`, socket, { mode: 0o600 });
  appendFileSync(`${file}.new`, `\n${readIdentity(`${file}.new`)}`);
  renameSync(`${file}.new`, file);
  const words = [module, socket, String(lingerMs), file, ...args];
  let failure: string | undefined;
  if (program.launch === undefined) launch(program, words, (reason) => (failure ??= reason));
  else program.launch(words);
  const deadline = performance.now() + START_MS_MAX;
  for (;;) {
    const holder = await connectTo(socket);
    if (typeof holder !== "string") return holder;
    if (performance.now() > deadline) failure ??= `timed out after ${START_MS_MAX / 1_000} s`;
    if (failure !== undefined) {
      removeSocket(socket);
      throw new Error(`${module} could not be started: ${failure}.`);
    }
    await delay(CONNECT_PAUSE_MS);
  }
}

function launch(
  { directory, environment, stdio }: DetachedProcessSpec,
  args: readonly string[],
  fail: (reason: string) => void,
): void {
  const child = spawn(process.execPath, args, {
    // Windows cannot delete or rename the working directory of a process.
    cwd: process.platform === "win32" ? parse(directory).root : directory,
    env: { ...compileCache(), ...environment },
    stdio,
    detached: true,
    windowsHide: true,
  });
  child.once("error", (error) => fail(error.message));
  child.once("exit", (code, signal) => fail(`it exited with ${signal ?? `code ${code}`}`));
  child.unref();
}

/**
 * Returns the variable that shares this process's compile cache, if it has one. The cache more than halves a child's startup
 * time.
 */
function compileCache(): Readonly<Record<string, string>> {
  const folder = getCompileCacheDir(); // This is the subdirectory for this Node version. The variable takes its parent.
  return folder === undefined ? {} : { NODE_COMPILE_CACHE: dirname(folder) };
}

/**
 * Reconnects to the program that `startDetachedProcess` started with this file, possibly from an earlier Slipway process. Returns
 * undefined if the program has exited.
 */
export async function reconnectDetachedProcess(file: string): Promise<Socket | undefined> {
  const socket = findSocketPath(file);
  if (socket === undefined) return undefined;
  let holder = await connectTo(socket);
  // A process that dies while the connection is pending resets it. The next attempt shows whether it is gone.
  if (holder === "ECONNRESET") holder = await connectTo(socket);
  if (typeof holder !== "string") return holder;
  if (!GONE.has(holder)) throw new Error(`The process at ${socket} is unreachable: ${holder}.`);
  removeSocket(socket); // The process was killed and could not remove its socket.
  return undefined;
}

/** Returns whether the program for this file is running. Changes no files, so it does not require the data directory's lock. */
export async function isDetachedProcessRunning(file: string): Promise<boolean> {
  const socket = findSocketPath(file);
  const holder = socket === undefined ? "" : await connectTo(socket);
  if (typeof holder !== "string") holder.destroy();
  return typeof holder !== "string";
}

/** Like `readSocketPath`, but treats an unreadable file as missing. `startDetachedProcess` then replaces the file. */
function findSocketPath(file: string): string | undefined {
  try {
    return readSocketPath(file);
  } catch {
    return undefined;
  }
}

/**
 * Returns the socket's path. Returns undefined if no program was started with this exact file. Also returns undefined if a
 * power failure truncated the file, in which case the program is no longer running either.
 */
function readSocketPath(file: string): string | undefined {
  try {
    // Earlier Slipway versions wrote only the first line.
    const [socket, ...identity] = readFileSync(file, "utf8").split("\n");
    const isOriginal = identity.length === 0 || identity.join("\n") === readIdentity(file);
    return isOriginal && socket !== "" ? socket : undefined;
  } catch (error) {
    if (MISSING.has((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

function readIdentity(file: string): string {
  return `${statSync(file, { bigint: true }).ino} ${realpathSync(dirname(file))}`;
}

/** Resolves with the connection or an error code. */
function connectTo(path: string): Promise<Socket | string> {
  return new Promise((resolve) => {
    const holder = connect({ path });
    holder.once("connect", () => resolve(holder));
    // An error after connecting is followed by a "close" event.
    holder.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

/** Returns a path that is short enough for a socket, in a new directory that other users cannot access. */
function newSocketPath(): string {
  if (process.platform === "win32") return `\\\\.\\pipe\\slipway-${randomUUID()}`;
  const folder = Buffer.byteLength(tmpdir()) > FOLDER_BYTES_MAX ? "/tmp" : tmpdir();
  return join(mkdtempSync(join(folder, "slipway-")), "socket");
}

function removeSocket(socket: string): void {
  if (process.platform === "win32") return; // Named pipes disappear with their process.
  rmSync(socket, { force: true });
  try {
    rmdirSync(dirname(socket));
  } catch {
    // The directory has already been removed.
  }
}

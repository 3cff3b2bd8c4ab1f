/**
 * A process that outlives the one that started it.
 *
 * It listens at a local socket. Every connection to it is a holder. When the last holder has gone, by its own will or by kill -9, the
 * process goes on for as long as the next Slipway could find it and take it over. Then it is told to end.
 *
 * Where the socket is stands in a file of the data directory. The starter writes it before the process exists. So if the starter
 * dies in between, the next one finds either a socket that responds, or one that never will: a process that nobody holds must not
 * begin anything, and nobody looks for the socket any more once the file names another one.
 *
 * The file also says which file it is, and where. So it names no socket once it has been copied or moved: a copy of a data directory
 * does not take over the processes of the original, and these end when the original is deleted or replaced.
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
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

/** How long a process goes on without a holder, unless its starter sets a limit. */
export const LINGER_MS = Number.POSITIVE_INFINITY;

/** How long a process may take until it can be held, ms. */
const START_MS_MAX = 30_000;
/** How often a process without a holder looks whether it can still be found, ms. */
const LOOK_MS = 500;
/** Between attempts to reach a process that is starting, ms. */
const CONNECT_PAUSE_MS = 10;
/** Longest temporary folder in which a socket's path fits: systems allow about 100 bytes for the whole path. */
const FOLDER_BYTES_MAX = 80;
const PRIVATE_MODE = 0o600;
const FOLDER_MODE = 0o700;
/** Errors of a socket whose process has ended. */
const GONE = new Set(["ENOENT", "ECONNREFUSED"]);
/** Errors of a file that is no longer there. */
const MISSING = new Set(["ENOENT", "ENOTDIR"]);

export interface LifelineOptions {
  /** The program's arguments, as `startHeld` gave them. */
  readonly words: readonly string[];
  /** Called with every new holder. Both sides may write into the connection. */
  readonly onHolder: (holder: Socket) => void;
  /** Called once, when nobody holds the process, and nobody can find it any more or its time to linger is over. */
  readonly onAbandoned: () => void;
}

/** The end of the line in the process that is held. */
export class Lifeline {
  /** How long the process goes on without a holder, ms. */
  readonly lingerMs: number;
  readonly #socket: string;
  readonly #file: string;
  readonly #options: LifelineOptions;
  readonly #server: Server;
  readonly #holders = new Set<Socket>();
  #alone: NodeJS.Timeout | undefined = undefined;
  #isClosed = false;

  private constructor(options: LifelineOptions) {
    const [socket = "", lingerMs, file = ""] = options.words;
    this.#socket = socket;
    this.lingerMs = Number(lingerMs);
    this.#file = file;
    this.#options = options;
    this.#server = createServer((holder) => this.#hold(holder));
  }

  /** Resolves when holders can connect. */
  static async open(options: LifelineOptions): Promise<Lifeline> {
    flushCompileCache(); // This process may be killed, and would not write it then.
    const line = new Lifeline(options);
    // It stays open, so that the system gives its number to no copy.
    if (process.platform !== "win32" && existsSync(line.#file)) openSync(line.#file, "r");
    await new Promise<void>((resolve, reject) => {
      line.#server.on("error", reject).listen(line.#socket, resolve);
    });
    line.#wait(performance.now() + START_MS_MAX);
    return line;
  }

  /** Lets all holders go, and removes the socket. */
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
    holder.on("error", () => undefined); // "close" follows.
    holder.once("close", () => {
      this.#holders.delete(holder);
      if (this.#holders.size === 0 && !this.#isClosed) this.#wait(performance.now() + this.lingerMs);
    });
    this.#options.onHolder(holder);
  }

  #wait(until: number): void {
    const look = (): void => {
      if (performance.now() >= until || !this.#canBeFound()) this.#options.onAbandoned();
      else this.#wait(until);
    };
    this.#alone = setTimeout(look, Math.max(0, Math.min(until - performance.now(), LOOK_MS)));
  }

  #canBeFound(): boolean {
    try {
      if (readSocketPath(this.#file) !== this.#socket) return false;
      if (process.platform === "win32" || existsSync(this.#socket)) return true;
      // Systems clear their temporary folders of what is some days old.
      removeSocket(this.#socket);
      mkdirSync(dirname(this.#socket), { mode: FOLDER_MODE });
      this.#server.close().listen(this.#socket);
    } catch {
      // A disk that fails for a moment ends no application.
    }
    return true;
  }
}

export interface HeldProgram {
  /** Path of the module. It gets the path of its socket, the time to linger in ms, `file`, and then `args`. */
  readonly module: string;
  readonly args: readonly string[];
  /** Where the path of its socket is kept for `holdAgain`. */
  readonly file: string;
  readonly directory: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly stdio: StdioOptions;
  readonly lingerMs?: number;
  /** Has another process start it, with these arguments for Node. Default: this one does. */
  readonly launch?: (args: readonly string[]) => void;
}

/**
 * Starts a program that opens a `Lifeline`, and holds it. Resolves with the connection; closing that lets go of the program.
 *
 * @throws Error when the program ends before it can be held.
 */
export async function startHeld(program: HeldProgram): Promise<Socket> {
  const { module, args, file, lingerMs = LINGER_MS } = program;
  const last = socketOf(file);
  if (last !== undefined) removeSocket(last); // That process has ended. If it was killed, it could not do this.
  const socket = newSocketPath();
  writeFileSync(`${file}.new`, socket, { mode: PRIVATE_MODE });
  appendFileSync(`${file}.new`, `\n${identityOf(`${file}.new`)}`);
  renameSync(`${file}.new`, file);
  const words = [module, socket, String(lingerMs), file, ...args];
  let failure: string | undefined;
  if (program.launch === undefined) launch(program, words, (reason) => (failure ??= reason));
  else program.launch(words);
  const deadline = performance.now() + START_MS_MAX;
  for (;;) {
    const holder = await connectTo(socket);
    if (typeof holder !== "string") return holder;
    if (performance.now() > deadline) failure ??= `it took more than ${START_MS_MAX / 1_000} s`;
    if (failure !== undefined) {
      removeSocket(socket);
      throw new Error(`${module} could not be started: ${failure}.`);
    }
    await delay(CONNECT_PAUSE_MS);
  }
}

function launch(
  { directory, environment, stdio }: HeldProgram,
  args: readonly string[],
  fail: (reason: string) => void,
): void {
  const child = spawn(process.execPath, args, {
    cwd: directory,
    env: { ...compileCache(), ...environment },
    stdio,
    detached: true,
    windowsHide: true,
  });
  child.once("error", (error) => fail(error.message));
  child.once("exit", (code, signal) => fail(`it ended with ${signal ?? `exit code ${code}`}`));
  child.unref();
}

/** Where this process keeps compiled code, if it does. With that, another one starts in less than half the time. */
function compileCache(): Readonly<Record<string, string>> {
  const folder = getCompileCacheDir(); // That of this version of Node, in the folder to name.
  return folder === undefined ? {} : { NODE_COMPILE_CACHE: dirname(folder) };
}

/** Holds the program that `startHeld` started with this file, maybe in an earlier process. Undefined when it has ended. */
export async function holdAgain(file: string): Promise<Socket | undefined> {
  const socket = socketOf(file);
  if (socket === undefined) return undefined;
  let holder = await connectTo(socket);
  // A process that dies while the connection is pending resets it. The next attempt shows whether it is gone.
  if (holder === "ECONNRESET") holder = await connectTo(socket);
  if (typeof holder !== "string") return holder;
  if (!GONE.has(holder)) throw new Error(`The process at ${socket} could not be reached: ${holder}.`);
  removeSocket(socket); // It was killed, and could not do it.
  return undefined;
}

/** Whether that program runs. Changes no file, so it is also for those who do not have the data directory's lock. */
export async function isRunningAt(file: string): Promise<boolean> {
  const socket = socketOf(file);
  const holder = socket === undefined ? "" : await connectTo(socket);
  if (typeof holder !== "string") holder.destroy();
  return typeof holder !== "string";
}

/** The same as `readSocketPath`, for a starter: what it cannot read it replaces. */
function socketOf(file: string): string | undefined {
  try {
    return readSocketPath(file);
  } catch {
    return undefined;
  }
}

/** Undefined if no program was started with this very file, or a power failure has cut the file and ended the program. */
function readSocketPath(file: string): string | undefined {
  try {
    // An earlier Slipway wrote the first line only.
    const [socket, ...identity] = readFileSync(file, "utf8").split("\n");
    const isOriginal = identity.length === 0 || identity.join("\n") === identityOf(file);
    return isOriginal && socket !== "" ? socket : undefined;
  } catch (error) {
    if (MISSING.has((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

function identityOf(file: string): string {
  return `${statSync(file, { bigint: true }).ino} ${realpathSync(dirname(file))}`;
}

/** The connection, or the code of the error. */
function connectTo(path: string): Promise<Socket | string> {
  return new Promise((resolve) => {
    const holder = connect({ path });
    holder.once("connect", () => resolve(holder));
    // After the connection, "close" follows.
    holder.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

/** A path that is short enough for a socket, in a new folder that is closed to other users. */
function newSocketPath(): string {
  if (process.platform === "win32") return `\\\\.\\pipe\\slipway-${randomUUID()}`;
  const folder = Buffer.byteLength(tmpdir()) > FOLDER_BYTES_MAX ? "/tmp" : tmpdir();
  return join(mkdtempSync(join(folder, "slipway-")), "socket");
}

function removeSocket(socket: string): void {
  if (process.platform === "win32") return; // Pipes go with their process.
  rmSync(socket, { force: true });
  try {
    rmdirSync(dirname(socket));
  } catch {
    // It is gone already.
  }
}

/** Builds and runs a Go program for `dev`. The program must serve its handlers on the port in the variable PORT. */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";

import type { ServicesLoadError } from "./ipc-messages.ts";
import { isListening } from "./is-listening.ts";
import { untilExit, type DevServicesStartResult } from "./services-process.ts";

const HOST = "127.0.0.1";
const POLL_MS = 25;
/** A program that has not opened its port after this time gets a reminder about PORT. */
const REMINDER_MS = 10_000;
const OUTPUT_BYTES_MAX = 64 * 2 ** 20;

/** For each package that the user can edit, prints a line with its directory and embedded files, separated by tabs. */
const LOCAL_PACKAGES =
  '{{with .Module}}{{if or .Main (and .Replace (not .Replace.Version))}}{{$.Dir}}{{range $.EmbedFiles}}{{"\\t"}}{{.}}{{end}}{{end}}{{end}}';

export type GoProgramOptions = {
  /** The directory of the main package. */
  readonly directory: string;
  /** The preferred port. Another port is used if this one is 0 or in use. */
  readonly port: number;
  /** Called before the build for each file or pattern whose change requires a new build. */
  readonly onSource: (file: string) => void;
};

/** The program and its build are killed when this process exits. */
export class GoProgram {
  readonly #options: GoProgramOptions;
  readonly #output = mkdtempSync(join(tmpdir(), "holdfast-dev-"));
  /** The go command, and later the program. */
  #child: ChildProcess | undefined;

  constructor(options: GoProgramOptions) {
    this.#options = options;
    process.once("exit", () => {
      this.#child?.kill("SIGKILL");
      rmSync(this.#output, { recursive: true, force: true, maxRetries: 5 });
    });
  }

  /** `onExit` is called if the program exits after it has become ready. */
  async start(onExit: (child: ChildProcess) => void): Promise<DevServicesStartResult> {
    const executable = join(this.#output, process.platform === "win32" ? "services.exe" : "services");
    const error = await this.#build(executable);
    if (error !== undefined) return { kind: "failed", error };

    const port = await availablePort(this.#options.port).catch(() => availablePort(0));
    const env = { ...process.env, PORT: String(port) };
    const child = (this.#child = spawn(executable, { env, stdio: ["ignore", "inherit", "inherit"] }));
    let exit: string | undefined;
    const exited = untilExit(child).then((how) => (exit = how));
    const reminder = setTimeout(() => {
      console.error(`Waiting for the program to listen on port ${port}, the value of the variable PORT.`);
    }, REMINDER_MS);
    while (exit === undefined && !(await isListening(HOST, port))) await wait(POLL_MS);
    clearTimeout(reminder);
    if (exit !== undefined)
      return { kind: "failed", error: { message: `The program ${exit} before it was ready`, places: [] } };
    void exited.then(() => onExit(child));
    return { kind: "ready", url: `http://${HOST}:${port}`, port, pid: child.pid };
  }

  /** Asks the program to shut down, and kills it after `drainMs`. */
  async stop(drainMs: number): Promise<void> {
    const child = this.#child;
    if (child?.kill("SIGTERM") !== true) return;
    const timer = setTimeout(() => child.kill("SIGKILL"), drainMs);
    await once(child, "exit");
    clearTimeout(timer);
  }

  async #build(executable: string): Promise<ServicesLoadError | undefined> {
    const { directory, onSource } = this.#options;
    // Report these first, because the go command lists no packages if go.mod is missing or invalid.
    reportPackage(directory, onSource);
    for (const file of moduleFiles(directory)) onSource(file);
    const packages = await this.#go("list", "-e", "-deps", "-f", LOCAL_PACKAGES, ".");
    for (const line of packages.stdout.split("\n").filter(Boolean)) {
      const [path = "", ...embedded] = line.split("\t");
      if (path !== directory) reportPackage(path, onSource);
      for (const file of embedded) onSource(join(path, file));
    }
    // With this build mode, the go command rejects a package that is not a program.
    return (await this.#go("build", "-buildmode=exe", "-o", executable, ".")).error;
  }

  #go(...args: readonly string[]): Promise<{ stdout: string; error?: ServicesLoadError }> {
    return new Promise((resolve) => {
      const options = { cwd: this.#options.directory, maxBuffer: OUTPUT_BYTES_MAX };
      this.#child = execFile("go", args, options, (failure, stdout, stderr) => {
        if (failure === null) resolve({ stdout });
        else if (failure.code === "ENOENT") resolve({ stdout, error: GO_MISSING });
        else resolve({ stdout, error: { message: stderr.trim() || failure.message, places: [] } });
      });
    });
  }
}

const GO_MISSING: ServicesLoadError = {
  message: "The go command was not found",
  places: [],
  hint: "Install Go from https://go.dev/dl/, add it to PATH, and start holdfast dev again.",
};

function reportPackage(directory: string, onSource: (file: string) => void): void {
  if (!existsSync(directory)) return;
  onSource(join(directory, "*.go"));
  for (const name of readdirSync(directory))
    if (/^[^._].*(?<!_test)\.go$/.test(name)) onSource(join(directory, name));
}

/** Returns the paths of go.mod and go.sum. Outside a module, returns the paths where `go mod init` would create them. */
function moduleFiles(directory: string): readonly string[] {
  let root = directory;
  while (!existsSync(join(root, "go.mod")) && dirname(root) !== root) root = dirname(root);
  return ["go.mod", "go.sum"].map((name) => join(existsSync(join(root, "go.mod")) ? root : directory, name));
}

/** Returns the port, or any free port for 0. Rejects if the port is in use. */
async function availablePort(port: number): Promise<number> {
  const server = createServer().listen(port, HOST);
  await once(server, "listening");
  const address = server.address() as AddressInfo;
  await once(server.close(), "close");
  return address.port;
}

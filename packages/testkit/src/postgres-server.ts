/**
 * Runs a private PostgreSQL server for a test or harness. It keeps the default of syncing commits to disk before
 * acknowledging them.
 */

import { spawnSync } from "node:child_process";
import { appendFileSync, chownSync, existsSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";

import { Child } from "./child.ts";
import { freePort } from "./free-port.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";

/** Debian installs the binaries here, outside PATH. */
const DEBIAN = "/usr/lib/postgresql";
/** The server cannot run as root. If this process is root, the server runs as the first of these users that exists. */
const UNPRIVILEGED = ["postgres", "nobody"];

/**
 * Returns the directory of the server binaries on PATH, or else of the newest Debian installation. Returns undefined if
 * there is none.
 */
export function postgresPrograms(): string | undefined {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).toSorted((a, b) => Number(b) - Number(a)) : [];
  const folders = [
    ...(process.env["PATH"] ?? "").split(delimiter),
    ...versions.map((version) => join(DEBIAN, version, "bin")),
  ];
  const found = folders.find(
    (folder) => existsSync(join(folder, "initdb")) && existsSync(join(folder, "postgres")),
  );
  // Resolve symlinks to find the other binaries, because the directory on PATH might contain links to only these two.
  return found === undefined ? undefined : dirname(realpathSync(join(found, "initdb")));
}

export type PostgresOptions = {
  readonly port?: number;
  readonly settings?: readonly string[];
  /** The host to listen on. Defaults to 127.0.0.1. */
  readonly host?: string;
  /** A command prefix for the server, such as one that enters a network namespace. */
  readonly wrapper?: readonly string[];
};

export class PostgresServer {
  readonly #programs: string;
  /** Uses /tmp when running as root, because another user cannot access root's TMPDIR if it is private. */
  readonly #folder = new TemporaryDirectory(unprivilegedUser() === undefined ? undefined : "/tmp");
  readonly #options: PostgresOptions;
  port = 0;
  #server: Child | undefined;

  private constructor(programs: string, options: PostgresOptions) {
    this.#programs = programs;
    this.#options = options;
  }

  static async start(options: PostgresOptions = {}): Promise<PostgresServer> {
    const server = new PostgresServer(postgresPrograms() ?? "", options);
    server.port = options.port ?? (await freePort());
    server.#create();
    await server.start();
    return server;
  }

  /** Starts a standby that replicates `primary`. */
  static async startStandby(primary: PostgresServer, options: PostgresOptions): Promise<PostgresServer> {
    const server = new PostgresServer(postgresPrograms() ?? "", options);
    server.port = options.port ?? (await freePort());
    await server.copy(primary);
    return server;
  }

  /** The data directory. */
  get folder(): string {
    return this.#folder.file("data");
  }

  get pid(): number {
    return this.#server?.pid ?? 0;
  }

  get host(): string {
    return this.#options.host ?? "127.0.0.1";
  }

  #asUser(program: string, args: readonly string[]): { command: string; args: string[] } {
    const user = unprivilegedUser();
    const [command = "", ...rest] = [
      ...(this.#options.wrapper ?? []),
      ...(user === undefined
        ? []
        : ["setpriv", `--reuid=${user.uid}`, `--regid=${user.gid}`, "--clear-groups"]),
      join(this.#programs, program),
      ...args,
    ];
    return { command, args: rest };
  }

  #run(program: string, args: readonly string[]): string {
    const { command, args: all } = this.#asUser(program, args);
    const { status, stdout, stderr } = spawnSync(command, all, { encoding: "utf8" });
    if (status !== 0) throw new Error(`${program} failed: ${stderr}`);
    return stdout;
  }

  #giveFolder(): void {
    const user = unprivilegedUser();
    if (user !== undefined) chownSync(this.#folder.path, user.uid, user.gid);
  }

  #create(): void {
    this.#giveFolder();
    const args = ["-D", this.folder, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "-N"];
    this.#run("initdb", args);
    this.#configure();
    if (this.#options.host === undefined) return;
    const access = ["all", "replication"].map((database) => `host ${database} all samenet trust\n`);
    appendFileSync(join(this.folder, "pg_hba.conf"), access.join(""));
  }

  #configure(): void {
    const settings = [
      `port=${this.port}`,
      `listen_addresses='${this.host}'`,
      "unix_socket_directories=''",
      ...(this.#options.settings ?? []),
    ];
    appendFileSync(join(this.folder, "postgresql.conf"), `${settings.join("\n")}\n`);
  }

  /** Reinitializes this server as a standby of `primary` and starts it. The server must be stopped. */
  async copy(primary: PostgresServer): Promise<void> {
    rmSync(this.folder, { recursive: true, force: true });
    this.#giveFolder();
    const from = ["-h", primary.host, "-p", String(primary.port), "-U", "postgres"];
    this.#run("pg_basebackup", [
      "-D",
      this.folder,
      ...from,
      "--write-recovery-conf",
      "--checkpoint=fast",
      "--no-sync",
    ]);
    this.#configure();
    await this.start();
  }

  /** Promotes a standby to primary. */
  promote(): void {
    this.#run("pg_ctl", ["promote", "-D", this.folder]);
  }

  /** Runs statements as the administrator. Returns one line per row. */
  query(text: string): readonly string[] {
    const to = ["-h", this.host, "-p", String(this.port), "-U", "postgres"];
    const lines = this.#run("psql", [...to, "--no-psqlrc", "--no-align", "--tuples-only", "-c", text]);
    return lines.split("\n").filter((line) => line !== "");
  }

  /** Sends a signal to all of the server's processes. */
  signal(signal: NodeJS.Signals): void {
    this.#server?.signalAll(signal);
  }

  /** Starts the process, also after `kill`, and waits until it has responded to a client. */
  async start(): Promise<void> {
    this.#server = new Child(this.#asUser("postgres", ["-D", this.folder]));
    await this.#server.says(/ready to accept (read-only )?connections/);
    // Unlike a query, this request needs no password.
    this.#run("pg_isready", ["-h", this.host, "-p", String(this.port), "-U", "postgres", "--timeout=180"]);
  }

  /** Kills the server to simulate a crash. */
  async kill(): Promise<void> {
    await this.#server?.kill();
    // A new server refuses to start while a process of this one still uses the shared memory. Each holds the output open.
    await this.#server?.ended;
  }

  /** Returns the connection URL. `schema` overrides the default schema of the log's tables. */
  url(schema?: string): string {
    const query = schema === undefined ? "" : `?schema=${schema}`;
    return `postgres://postgres@${this.host}:${this.port}/postgres${query}`;
  }

  /** Stops the server and deletes its data. */
  async stop(): Promise<void> {
    // SIGINT requests a fast shutdown, which does not wait for clients to disconnect.
    this.#server?.signal("SIGINT");
    await this.#server?.exited;
    this.#folder[Symbol.dispose]();
  }
}

/** Returns the user to run the server as, or undefined if the current user can run it. */
export function unprivilegedUser(): { readonly uid: number; readonly gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  for (const name of UNPRIVILEGED) {
    const [uid, gid] = ["-u", "-g"].map((what) => spawnSync("id", [what, name], { encoding: "utf8" }));
    if (uid?.status === 0 && gid?.status === 0) return { uid: Number(uid.stdout), gid: Number(gid.stdout) };
  }
  throw new Error(
    `PostgreSQL cannot run as root, and none of these users exist on this machine: ${UNPRIVILEGED.join(", ")}`,
  );
}

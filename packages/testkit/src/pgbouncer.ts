/** Runs PgBouncer in transaction mode in front of a test's PostgreSQL server. */

import { once } from "node:events";
import { chmodSync, existsSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";

import { Child } from "./child.ts";
import { freePort } from "./free-port.ts";
import { unprivilegedUser } from "./postgres-server.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";

/** Returns the path of PgBouncer, or undefined if it is not installed. Debian puts it only on root's PATH. */
export function pgBouncerProgram(): string | undefined {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"];
  return folders.map((folder) => join(folder, "pgbouncer")).find((path) => existsSync(path));
}

export class PgBouncer {
  readonly #port: number;
  readonly #child: Child;
  readonly #folder: TemporaryDirectory;

  private constructor(port: number, child: Child, folder: TemporaryDirectory) {
    this.#port = port;
    this.#child = child;
    this.#folder = folder;
  }

  /** `sessions` is the number of server sessions per database that the clients share. */
  static async start(serverPort: number, sessions = 1, password?: string): Promise<PgBouncer> {
    // PgBouncer cannot run as root, and another user cannot access a private TMPDIR.
    const user = unprivilegedUser();
    const folder = new TemporaryDirectory(user === undefined ? undefined : "/tmp");
    const port = await freePort();
    const settings = [
      "[databases]",
      `* = host=127.0.0.1 port=${serverPort} user=postgres`,
      "[pgbouncer]",
      "listen_addr = 127.0.0.1",
      `listen_port = ${port}`,
      "unix_socket_dir =",
      ...(password === undefined
        ? ["auth_type = any"]
        : ["auth_type = scram-sha-256", `auth_file = ${folder.file("users")}`]),
      "pool_mode = transaction",
      `default_pool_size = ${sessions}`,
    ];
    writeFileSync(folder.file("pgbouncer.ini"), `${settings.join("\n")}\n`);
    if (password !== undefined) writeFileSync(folder.file("users"), `"postgres" "${password}"\n`);
    chmodSync(folder.path, 0o755);
    const [command, ...args] = [
      ...(user === undefined
        ? []
        : ["setpriv", `--reuid=${user.uid}`, `--regid=${user.gid}`, "--clear-groups"]),
      pgBouncerProgram() ?? "pgbouncer",
      folder.file("pgbouncer.ini"),
    ];
    const child = new Child({ command, args });
    await child.says(/process up/);
    await requestTls(port);
    return new PgBouncer(port, child, folder);
  }

  /** Converts a direct database URL to one that goes through the pooler. */
  url(direct: string): string {
    return Object.assign(new URL(direct), { port: String(this.#port) }).href;
  }

  async stop(): Promise<void> {
    await this.#child.kill();
    this.#folder[Symbol.dispose]();
  }
}

/** Sends the first request of PostgreSQL's protocol, which needs neither a password nor a database, and awaits the response. */
async function requestTls(port: number): Promise<void> {
  const socket = connect(port, "127.0.0.1");
  try {
    socket.write(Buffer.from("0000000804d2162f", "hex"));
    await once(socket, "data", { signal: AbortSignal.timeout(180_000) });
  } finally {
    socket.destroy();
  }
}

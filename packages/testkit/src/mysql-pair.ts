/** Runs a MySQL or MariaDB primary with a semi-synchronous replica, and performs failovers as an operator would. */

import { cpSync, existsSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

import { lacksMariadb, MariadbServer, type MariadbOptions } from "./mariadb-server.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";
import { until } from "./until.ts";

export type MysqlFlavor = "MySQL" | "MariaDB";

/** `.ci/run` installs MySQL in this directory. */
const MYSQL_HOME = join(homedir(), ".cache", "holdfast", "mysql");
export const PROGRAMS: Readonly<Record<MysqlFlavor, string>> = {
  MySQL: process.env["HOLDFAST_TEST_MYSQLD"] ?? join(MYSQL_HOME, "bin", "mysqld"),
  MariaDB: "mariadbd",
};
/** Exactly the privileges that docs/reference/log-backends.md lists. */
const PRIVILEGES = "SELECT, INSERT, UPDATE, DELETE, CREATE";
const COMMON = [
  "--log-bin=binlog",
  "--relay-log=relay",
  "--sync-binlog=1",
  "--skip-name-resolve",
  "--skip-slave-start",
  "--slave-net-timeout=3",
];
const SETTINGS = {
  MySQL: [
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    "--plugin-load-add=semisync_source.so",
    "--plugin-load-add=semisync_replica.so",
    "--rpl-semi-sync-replica-enabled=ON",
  ],
  MariaDB: [
    "--log-slave-updates",
    "--rpl-semi-sync-slave-enabled=ON",
    "--rpl-semi-sync-master-wait-point=AFTER_SYNC",
  ],
};

/** Returns the reason why the servers cannot run on this machine, or undefined if they can. */
export function lacksMysql(flavor: MysqlFlavor): string | undefined {
  if (flavor === "MariaDB") return lacksMariadb(PROGRAMS.MariaDB);
  if (existsSync(PROGRAMS.MySQL)) return undefined;
  return `needs MySQL: micromamba create -p ${MYSQL_HOME} -c conda-forge mysql-server`;
}

export type MysqlPairOptions = {
  /** Where the two servers listen. Defaults to free loopback ports. */
  readonly places?: readonly [MariadbOptions, MariadbOptions];
  /** How long a commit waits for the replica before the primary falls back to asynchronous replication. */
  readonly fallbackMs?: number;
  /** Additional options of both servers. */
  readonly settings?: readonly string[];
};

export class MysqlPair implements AsyncDisposable {
  primary: MariadbServer;
  replica: MariadbServer;
  /** The prefix of the primary's semi-synchronous variables. */
  readonly prefix: string;
  readonly #flavor: MysqlFlavor;
  readonly #folder: TemporaryDirectory;
  readonly #hosts: string;

  private constructor(
    flavor: MysqlFlavor,
    folder: TemporaryDirectory,
    primary: MariadbServer,
    replica: MariadbServer,
  ) {
    [this.#flavor, this.#folder, this.primary, this.replica] = [flavor, folder, primary, replica];
    this.prefix = prefixOf(flavor);
    this.#hosts = [primary, replica].map(({ host, port }) => `${host}:${port}`).join(",");
  }

  static async start(flavor: MysqlFlavor, options: MysqlPairOptions = {}): Promise<MysqlPair> {
    const { places = [], fallbackMs = 10_000, settings = [] } = options;
    const folder = new TemporaryDirectory();
    const argumentsOf = (index: number): Parameters<typeof MariadbServer.define> => [
      folder.file(String(index)),
      [
        ...COMMON,
        ...SETTINGS[flavor],
        `--server-id=${index + 1}`,
        `--${prefixOf(flavor)}_timeout=${fallbackMs}`,
        ...settings,
      ],
      { ...places[index], program: PROGRAMS[flavor] },
    ];
    const primary = await MariadbServer.start(...argumentsOf(0));
    const pair = new MysqlPair(flavor, folder, primary, await MariadbServer.define(...argumentsOf(1)));
    for (const statement of [
      "CREATE DATABASE holdfast CHARACTER SET latin1",
      "CREATE USER holdfast@'%' IDENTIFIED BY 'secret'",
      `GRANT ${PRIVILEGES} ON holdfast.* TO holdfast@'%'`,
      "CREATE USER replica@'%' IDENTIFIED BY 'secret'",
      "GRANT REPLICATION SLAVE ON *.* TO replica@'%'",
      `SET GLOBAL ${pair.prefix}_enabled = ON`,
    ])
      await primary.query(statement);
    await pair.rebuildReplica();
    return pair;
  }

  /** Returns the URL of both servers. `query` has its options. */
  url(query = ""): string {
    return `mysql://holdfast:secret@${this.#hosts}/holdfast${query === "" ? "" : `?${query}`}`;
  }

  /** Returns a semi-synchronous status variable of the primary, such as "clients". */
  async status(name: string): Promise<string | undefined> {
    const rows = await this.primary.query("SHOW GLOBAL STATUS LIKE ?", [`${this.prefix}_${name}`]);
    return (rows as ReadonlyArray<{ readonly Value: string }>)[0]?.Value;
  }

  restartPrimary(): Promise<void> {
    return this.primary.restart([`--${this.prefix}_enabled=ON`]);
  }

  /** Starts the replica read-only. Unless `isConnected` is false, it also starts to replicate. */
  async restartReplica(isConnected = true): Promise<void> {
    await this.replica.restart(["--read-only"]);
    if (isConnected) await this.replica.query("START REPLICA");
  }

  /** Replaces the replica's files with a crash-consistent copy of the primary's, and waits until it acknowledges commits. */
  async rebuildReplica(): Promise<void> {
    const { primary, replica } = this;
    await replica.kill();
    rmSync(replica.data, { recursive: true, force: true });
    primary.signal("SIGSTOP");
    try {
      // This file has the server's UUID, which must differ.
      cpSync(primary.data, replica.data, { recursive: true, filter: (path) => !path.endsWith("auto.cnf") });
    } finally {
      primary.signal("SIGCONT");
    }
    await this.restartReplica(false);
    const source = [
      `HOST = '${primary.host}'`,
      `PORT = ${primary.port}`,
      "USER = 'replica'",
      "PASSWORD = 'secret'",
      "CONNECT_RETRY = 1",
      "HEARTBEAT_PERIOD = 1",
    ];
    const clauses = (word: string): string => source.map((clause) => `${word}_${clause}`).join(", ");
    if (this.#flavor === "MariaDB") {
      await replica.query("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos");
      await replica.query(`CHANGE MASTER TO ${clauses("MASTER")}, MASTER_USE_GTID = slave_pos`);
    } else
      await replica.query(
        `CHANGE REPLICATION SOURCE TO ${clauses("SOURCE")}, SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1`,
      );
    await replica.query("START REPLICA");
    await until(async () => Number(await this.status("clients")) > 0, "the replica to connect");
  }

  /** Applies everything that the replica has received, makes it writable, and swaps the roles. The old primary is not changed. */
  async promote(): Promise<void> {
    const { replica } = this;
    await replica.query("STOP REPLICA IO_THREAD");
    await replica.query("START REPLICA SQL_THREAD");
    await this.untilApplied();
    for (const statement of [
      "STOP REPLICA",
      "RESET REPLICA ALL",
      `SET GLOBAL ${this.prefix}_enabled = ON`,
      "SET GLOBAL read_only = OFF",
    ])
      await replica.query(statement);
    [this.primary, this.replica] = [replica, this.primary];
  }

  async untilApplied(): Promise<void> {
    await until(() => this.#hasAppliedAll(), "the replica to apply its relay log");
  }

  async #hasAppliedAll(): Promise<boolean> {
    const [row = {}] = (await this.replica.query("SHOW REPLICA STATUS")) as ReadonlyArray<
      Record<string, string>
    >;
    const isApplied =
      this.#flavor === "MariaDB"
        ? this.replica.query("SELECT MASTER_GTID_WAIT(?, 0.1) = 0 AS value", [row["Gtid_IO_Pos"] ?? ""])
        : this.replica.query("SELECT GTID_SUBSET(?, @@gtid_executed) AS value", [
            row["Retrieved_Gtid_Set"] ?? "",
          ]);
    return ((await isApplied) as ReadonlyArray<{ readonly value: number }>)[0]?.value === 1;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.primary.kill(), this.replica.kill()]);
    this.#folder[Symbol.dispose]();
  }
}

function prefixOf(flavor: MysqlFlavor): string {
  return flavor === "MySQL" ? "rpl_semi_sync_source" : "rpl_semi_sync_master";
}

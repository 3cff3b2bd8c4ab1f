/** The storage that outlives the servers: the logs in a database, and their checkpoints in a real S3 server. */
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, until } from "@holdfast/testkit";

import { openEntries } from "../../../packages/server/src/hosts/standalone/testing/shared-logs.ts";
import { versitygwProgram } from "../requirements.ts";
import type { DatabaseName, Databases } from "./databases.ts";
import { PARTITIONS, POLL, type StorageOptions } from "./partitioned-member.ts";

const BUCKET = "checkpoints";
const ALL_PARTITIONS = Array.from({ length: PARTITIONS }, (_, partition) => partition);

export class SharedStorage {
  readonly databases: Databases;
  readonly #bucket: string;
  readonly #address: string;
  readonly #key = randomUUID();

  private constructor(databases: Databases, directory: string, port: number) {
    this.databases = databases;
    this.#bucket = join(directory, BUCKET);
    this.#address = `127.0.0.1:${port}`;
  }

  static async start(
    stack: AsyncDisposableStack,
    databases: Databases,
    directory: string,
  ): Promise<SharedStorage> {
    const storage = new SharedStorage(databases, directory, await freePort());
    mkdirSync(storage.#bucket, { recursive: true });
    const server = stack.use(
      new Child({
        command: versitygwProgram() ?? "",
        args: ["--port", storage.#address, "--quiet", "posix", directory],
        environment: { ROOT_ACCESS_KEY_ID: "holdfast", ROOT_SECRET_ACCESS_KEY: storage.#key },
      }),
    );
    const responds = (): Promise<unknown> =>
      fetch(`http://${storage.#address}`, { method: "HEAD" }).catch(() => false);
    await until(responds, () => `the S3 server to start: ${server.output}`, POLL);
    return storage;
  }

  /** Each database has its own prefix in the bucket. */
  optionsFor(name: DatabaseName, checkpointEntries: number | undefined): StorageOptions {
    return {
      settings: {
        "log.url": this.databases.url(name),
        "cluster.checkpoints": `s3://${BUCKET}/${name}`,
        ...(checkpointEntries !== undefined && { "cluster.checkpointEntries": checkpointEntries }),
        "backup.endpoint": `http://${this.#address}`,
      },
      environment: {
        AWS_ACCESS_KEY_ID: "holdfast",
        AWS_SECRET_ACCESS_KEY: this.#key,
        AWS_SESSION_TOKEN: undefined,
      },
    };
  }

  /** The servers must be frozen, so that all logs and checkpoints are from the same moment. */
  async snapshot(): Promise<void> {
    rmSync(join(this.#bucket, "snapshot"), { recursive: true, force: true });
    await this.#copy("live", "snapshot");
  }

  /** Restores the logs and the deleted checkpoints. The checkpoints that are newer than the snapshot stay in the bucket. */
  restore(): Promise<void> {
    return this.#copy("snapshot", "live");
  }

  /** Waits until no live log has its first entry, so that a server with an empty directory needs the checkpoints. */
  async untilTrimmed(): Promise<void> {
    for (const partition of ALL_PARTITIONS) {
      const entries = await openEntries(this.databases.url("live"), partition);
      try {
        await until(
          async () => (await entries.range()).first > 1,
          `partition ${partition} to trim its log`,
          POLL,
        );
      } finally {
        await entries.close();
      }
    }
  }

  /** Waits until every partition has written another checkpoint. */
  async untilCheckpointed(): Promise<void> {
    const waits = ALL_PARTITIONS.map((partition) => {
      const before = new Set(this.#checkpointsOf(partition));
      const hasNew = (): boolean => this.#checkpointsOf(partition).some((name) => !before.has(name));
      return until(hasNew, `partition ${partition} to write a checkpoint`, POLL);
    });
    await Promise.all(waits);
  }

  #checkpointsOf(partition: number): readonly string[] {
    const directory = join(this.#bucket, "live", `partition-${partition}`);
    return existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith(".tar")) : [];
  }

  async #copy(from: DatabaseName, to: DatabaseName): Promise<void> {
    await this.databases.copy(from, to);
    // Unlike `cpSync`, this keeps the extended attributes, in which the S3 server stores an object's metadata.
    execFileSync("cp", [
      "--archive",
      "--no-target-directory",
      join(this.#bucket, from),
      join(this.#bucket, to),
    ]);
  }
}

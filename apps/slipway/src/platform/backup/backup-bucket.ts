/**
 * Stores backups in a bucket, as `PREFIX/slipway-TIME-INSTALLATION.tar`. S3 lists an object only after its upload has
 * completed, so every listed backup is complete.
 */

import type { S3Bucket } from "@holdfast/server";

import type { BucketConfig, EnvVars } from "../config.ts";
import { createBucketClient } from "../open-artifact-stores.ts";
import type { SlipwayBackup } from "./make-backup.ts";

const NAME = /^slipway-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-([0-9a-f]{16})(-omits-files)?\.tar$/;

export interface StoredBackup {
  readonly name: string;
  readonly url: string;
  /** The start of the backup, in epoch milliseconds, rounded down to a second. */
  readonly time: number;
  /** The ID of the data directory that created the backup. */
  readonly installation: string;
  /** True if Slipway did not have permission to read some files. */
  readonly omitsFiles: boolean;
}

export class BackupBucket {
  readonly #address: string;
  readonly #bucket: S3Bucket;
  readonly #prefix: string;

  /** Sends no request. Throws `UsageError` if the settings are incomplete. */
  constructor(config: BucketConfig, environment: EnvVars, signal?: AbortSignal) {
    // Use the client's default retries, which let a long transfer survive an outage of several minutes.
    const { bucket, prefix } = createBucketClient(config, environment, signal, {
      subject: "Backups",
      retries: {},
    });
    this.#address = config.address.replace(/\/+$/, "");
    this.#bucket = bucket;
    this.#prefix = prefix;
  }

  /** Lists the backups of all installations, oldest first. Ignores all other objects. */
  async list(): Promise<readonly StoredBackup[]> {
    const keys = await this.#bucket.list(`${this.#prefix}slipway-`);
    return keys.toSorted().flatMap((key) => this.#parse(key.slice(this.#prefix.length)) ?? []);
  }

  /** Uploads a backup. If the backup or the upload fails, no object is created. */
  async write(installation: string, time: number, { contents, bytes, lacks }: SlipwayBackup): Promise<void> {
    const stamp = new Date(time).toISOString().replaceAll(/[:-]|\.\d+/g, "");
    const name = `slipway-${stamp}-${installation}${lacks.length > 0 ? "-omits-files" : ""}.tar`;
    await this.#bucket.putStream(this.#prefix + name, contents, bytes);
  }

  async *read(name: string): AsyncGenerator<Uint8Array, void, undefined> {
    yield* await this.#bucket.get(this.#prefix + name);
  }

  sizeOf(name: string): Promise<number | undefined> {
    return this.#bucket.sizeOf(this.#prefix + name);
  }

  remove(name: string): Promise<void> {
    return this.#bucket.remove(this.#prefix + name);
  }

  #parse(name: string): StoredBackup | undefined {
    const [, year, month, day, hour, minute, second, installation, omits] = NAME.exec(name) ?? [];
    const time = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    if (installation === undefined || Number.isNaN(time)) return undefined;
    return { name, url: `${this.#address}/${name}`, time, installation, omitsFiles: omits !== undefined };
  }
}

/** Starts the external servers that the demo connects Slipway to, and writes the configuration file for them. */

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { CONFIG_FILE } from "../../src/platform/config-file.ts";
import { podmanMissing, startPodman, type Podman } from "../../test-servers/podman.ts";
import { registryMissing, RegistryServer } from "../../test-servers/registry-server.ts";
import { S3_MISSING, s3Program, S3Server } from "../../test-servers/s3-server.ts";
import type { Stage } from "../stage.ts";

/** The name of the database, the database user and the bucket. */
export const NAME = "slipway";

export interface Servers {
  readonly database: MariadbServer;
  readonly store: S3Server;
  readonly registry: RegistryServer;
  readonly engine: Podman;
}

/** Lists the required programs that are missing on this machine, with installation instructions. */
export function missingPrograms(): readonly string[] {
  const lacks = (program: string, word: string, how: string): string | undefined =>
    spawnSync(program, [word]).status === 0 ? undefined : `needs ${program}: ${how}`;
  return [
    lacks("go", "version", "install Go 1.21 or newer"),
    lacksMariadb(),
    s3Program() === undefined ? S3_MISSING : undefined,
    registryMissing(),
    podmanMissing(),
    lacks("buildah", "--version", "apt-get install buildah"),
  ].filter((reason) => reason !== undefined);
}

/** Starts the servers. Writes the configuration file, and the files that it references, to the data directory. */
export async function startServers(stage: Stage): Promise<Servers> {
  const [database, store, registry, engine] = await Promise.all([
    stage.own(() => MariadbServer.start(join(stage.folder, "mariadb"))),
    stage.own(async () => {
      const server = await S3Server.prepare(join(stage.folder, "s3"));
      server.addBucket(NAME);
      await server.start();
      return server;
    }),
    stage.own(() => RegistryServer.start(join(stage.folder, "registry"))),
    stage.own(() => startPodman()),
  ]);
  const password = randomBytes(12).toString("hex");
  await database.createDatabase(password, NAME);
  const passwordFile = join(stage.data, "mysql-password");
  // The file from docs/slipway/connectors.md, with the ports and directories of this run.
  const file = {
    database: `mysql://${NAME}@127.0.0.1:${database.port}/${NAME}?password-file=${passwordFile}`,
    store: `s3://${NAME}/team`,
    storeEndpoint: store.endpoint,
    storeCredentialsFile: "s3-credentials",
    registry: `${registry.host}/team`,
    registryAuth: "registry-logins.json",
    containers: engine.address,
    containerNetwork: engine.network,
  };
  mkdirSync(stage.data, { recursive: true });
  writeFileSync(passwordFile, password);
  writeFileSync(join(stage.data, file.storeCredentialsFile), store.credentialsText);
  copyFileSync(registry.authFile, join(stage.data, file.registryAuth));
  writeFileSync(join(stage.data, CONFIG_FILE), JSON.stringify(file, undefined, 2));
  return { database, store, registry, engine };
}

/** Returns the tables in which any row contains one of `words`. */
export async function tablesWith(database: MariadbServer, words: readonly string[]): Promise<string[]> {
  const tables = (await database.query(`SHOW TABLES FROM ${NAME}`)) as readonly Record<string, string>[];
  const found: string[] = [];
  for (const table of tables.flatMap((row) => Object.values(row))) {
    const rows = JSON.stringify(await database.query(`SELECT * FROM ${NAME}.\`${table}\``));
    if (words.some((word) => rows.includes(word))) found.push(table);
  }
  return found;
}

/** Checks for the programs and privileges that some experiments need, and explains how to get them. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

import { natsProgram, postgresPrograms } from "@holdfast/testkit";
import { lacksMysql } from "@holdfast/testkit/mysql-pair";

import { canRunIsolated } from "./cluster/namespaces.ts";

export type Requirement =
  | "strace"
  | "faketime"
  | "root"
  | "linux"
  | "network"
  | "postgresql"
  | "mysql"
  | "mariadb"
  | "nats-server"
  | "versitygw";

/** The paths of the multithreaded libfaketime on Debian and its derivatives. */
const FAKETIME_LIBRARIES = ["x86_64", "aarch64"].map(
  (machine) => `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`,
);

const REMEDIES: Readonly<Record<Requirement, string>> = {
  strace: "apt-get install strace",
  faketime: "apt-get install faketime",
  root: "run as root, because the experiment mounts a small file system",
  linux: "run on Linux",
  network:
    "apt-get install iproute2, and run as root on Linux, because the experiment creates an isolated network",
  postgresql: "apt-get install postgresql",
  mysql: "micromamba create -p ~/.cache/holdfast/mysql -c conda-forge mysql-server",
  mariadb: "apt-get install mariadb-server",
  "nats-server": "go install github.com/nats-io/nats-server/v2@v2.15.3",
  versitygw: "go install github.com/versity/versitygw/cmd/versitygw@v1.8.0",
};

export function faketimeLibrary(): string | undefined {
  return FAKETIME_LIBRARIES.find((path) => existsSync(path));
}

/** Finds the S3 server in Go's install directory or on PATH. */
export function versitygwProgram(): string | undefined {
  const go = spawnSync("go", ["env", "GOPATH"], { encoding: "utf8" });
  const programs = [...(go.status === 0 ? [join(go.stdout.trim(), "bin", "versitygw")] : []), "versitygw"];
  return programs.find((program) => spawnSync(program, ["--version"]).status === 0);
}

/** Describes the missing requirements and how to meet them. Returns `undefined` if nothing is missing. */
export function missingRequirements(needs: readonly Requirement[]): string | undefined {
  const absent = needs.filter((need) => !isAvailable(need));
  return absent.length === 0
    ? undefined
    : absent.map((need) => `needs ${need} (${REMEDIES[need]})`).join("; ");
}

function isAvailable(need: Requirement): boolean {
  switch (need) {
    case "strace":
      return process.platform === "linux" && canTrace();
    case "faketime":
      return faketimeLibrary() !== undefined;
    case "root":
      return process.getuid?.() === 0;
    case "linux":
      return process.platform === "linux";
    case "network":
      return process.platform === "linux" && canRunIsolated();
    case "postgresql":
      return postgresPrograms() !== undefined;
    case "mysql":
      return lacksMysql("MySQL") === undefined;
    case "mariadb":
      return lacksMysql("MariaDB") === undefined;
    case "nats-server":
      return natsProgram() !== undefined;
    case "versitygw":
      return versitygwProgram() !== undefined;
  }
}

/** Runs strace once, because a container may forbid tracing even if strace is installed. */
function canTrace(): boolean {
  return spawnSync("strace", ["-o", "/dev/null", "true"]).status === 0;
}

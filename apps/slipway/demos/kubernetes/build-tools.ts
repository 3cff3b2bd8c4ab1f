/** Provides the packages that Slipway's Dockerfile installs, by copying them from this machine. */

import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { KUBERNETES_PATH } from "../../test-servers/kubernetes-cluster.ts";

/** Adds buildah and the programs that it needs to `folder`, the root file system of a substitute for the `node` image. */
export function addBuildTools(folder: string): void {
  for (const name of ["buildah", "newuidmap", "newgidmap", "setcap"]) copyProgram(name, folder);
  cpSync("/etc/containers/policy.json", join(folder, "etc/containers/policy.json"));
  writeFileSync(join(folder, "etc/passwd"), "root:x:0:0::/root:/bin/sh\n");
  for (const path of ["tmp", "var/tmp"]) {
    mkdirSync(join(folder, path), { recursive: true });
    chmodSync(join(folder, path), 0o1777);
  }
}

/** Copies a program of this machine to `folder`/bin, with its libraries. */
export function copyProgram(name: string, folder: string): void {
  const options = { env: { PATH: KUBERNETES_PATH }, encoding: "utf8" } as const;
  const program = execFileSync("which", [name], options).trim();
  cpSync(realpathSync(program), join(folder, "bin", name));
  for (const library of execFileSync("ldd", [program], options).match(/\/\S+/g) ?? [])
    cpSync(realpathSync(library), join(folder, library));
}

/** Provides the base image of Slipway's Dockerfile and the packages that it installs, by copying them from this machine. */

import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

import { KUBERNETES_PATH } from "../../test-servers/kubernetes-cluster.ts";

/** Writes the build context of a substitute for Docker's `node` image, from this process's Node binary. */
export function writeNodeImage(folder: string): string {
  for (const program of [process.execPath, "/bin/sh", "/bin/chmod"]) {
    cpSync(
      realpathSync(program),
      join(folder, "bin", program === process.execPath ? "node" : basename(program)),
    );
    for (const library of execFileSync("ldd", [program], { encoding: "utf8" }).match(/\/\S+/g) ?? [])
      cpSync(realpathSync(library), join(folder, library));
  }
  addBuildTools(folder);
  mkdirSync(join(folder, "usr/local/bin"), { recursive: true });
  writeFileSync(join(folder, "Dockerfile"), "FROM scratch\nCOPY . /\nENV PATH=/usr/local/bin:/bin");
  return folder;
}

/** Adds buildah and the programs that it needs to `folder`, the root file system of a substitute for the `node` image. */
function addBuildTools(folder: string): void {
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

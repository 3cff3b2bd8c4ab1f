/** Builds the images of the production test: Slipway's own image, two versions of an HTTP service, and a gRPC service. */

import { execFile, execFileSync } from "node:child_process";
import { cpSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";

import type { RegistryServer } from "../../test-servers/registry-server.ts";
import type { DemoHarness } from "../demo-harness.ts";
import { makeShop, setShopVersion } from "./cluster-setup.ts";

const ROOT = join(import.meta.dirname, "../../../..");
/** The gRPC program. Its modules must be downloaded before the test enters a network namespace. */
export const GRPC_SOURCE = join(ROOT, "apps/slipway/src/testing/grpc-app");
const run = promisify(execFile);

/**
 * Pushes slipway:1, slipway:2, shop:1, shop:2 and stock:1 under `team/`. Returns the path of the gRPC program, which is also
 * the gRPC client.
 */
export async function pushImages(harness: DemoHarness, registry: RegistryServer): Promise<string> {
  const storage = [
    "--storage-driver=overlay",
    `--root=${harness.folder}/images`,
    `--runroot=${harness.folder}/run`,
  ];
  // Run buildah in its own mount namespace, so that its mounts disappear when it exits.
  const buildah = (...args: readonly string[]) => run("unshare", ["--mount", "buildah", ...storage, ...args]);
  const push = (image: string, name: string) =>
    buildah("push", "--tls-verify=false", "--compression-level=1", image, `${registry.host}/team/${name}`);
  const build = async (name: string, ...args: readonly string[]): Promise<void> => {
    await buildah("build", "--isolation=chroot", "--pull-never", `--tag=${name}`, ...args);
    await push(name, name);
  };
  const pushSlipway = async (): Promise<void> => {
    await buildah("build", "--tag=node:24-bookworm", writeNodeImage(join(harness.folder, "base")));
    const file = join(ROOT, "apps/slipway/Dockerfile");
    await build("slipway:1", `--file=${file}`, `--ignorefile=${file}.dockerignore`, ROOT);
    await push("slipway:1", "slipway:2");
  };
  const stock = join(harness.folder, "stock");
  await Promise.all([pushSlipway(), makeShop(harness, {}), writeGrpcImage(stock)]);
  for (const version of ["1", "2"]) await build(`shop:${version}`, setShopVersion(harness, version));
  await build("stock:1", stock);
  return join(stock, "program");
}

/** Writes the build context of a substitute for Docker's `node` image, from this process's Node binary. */
function writeNodeImage(folder: string): string {
  for (const program of [process.execPath, "/bin/sh", "/bin/chmod"]) {
    cpSync(
      realpathSync(program),
      join(folder, "bin", program === process.execPath ? "node" : basename(program)),
    );
    for (const library of execFileSync("ldd", [program], { encoding: "utf8" }).match(/\/\S+/g) ?? [])
      cpSync(realpathSync(library), join(folder, library));
  }
  mkdirSync(join(folder, "usr/local/bin"), { recursive: true });
  writeFileSync(join(folder, "Dockerfile"), "FROM scratch\nCOPY . /\nENV PATH=/usr/local/bin:/bin");
  return folder;
}

async function writeGrpcImage(folder: string): Promise<void> {
  mkdirSync(folder);
  await run("go", ["build", "-ldflags=-s", "-o", join(folder, "program"), "."], {
    cwd: GRPC_SOURCE,
    env: { ...process.env, CGO_ENABLED: "0" },
  });
  const lines = ["FROM scratch", "COPY program /", "USER 65532", "EXPOSE 8080", 'ENTRYPOINT ["/program"]'];
  writeFileSync(join(folder, "Dockerfile"), lines.join("\n"));
}

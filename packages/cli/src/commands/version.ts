import type { AdminClient, VersionInfo } from "@holdfast/client";
import { BUILD_ID, escapeLine, HOLDFAST_VERSION } from "@holdfast/protocol";

import { connectFlags, defineCommand, type CliCommand } from "../command.ts";

export const version: CliCommand = defineCommand({
  isLocal: true,
  options: {
    ...connectFlags,
    server: { type: "boolean", help: "also print the versions of the server and of the registered SDKs" },
  },
  examples: [
    { line: "holdfast version", help: "print the CLI version" },
    { line: "holdfast version --server --json", help: "for scripts: print the CLI and server versions" },
  ],
  async run({ options, out, environment }) {
    const own = {
      version: HOLDFAST_VERSION,
      build: BUILD_ID,
      runtime: `node/${process.versions.node}`,
      platform: `${process.platform}-${process.arch}`,
    };
    const connection = options.server ? await import("../shared/connect-client.ts") : undefined;
    const admin = connection?.connectClient(options, environment).admin;
    const remote = admin && { server: await admin.version(), deployedSdks: await deployedSdks(admin) };
    out.result({ ...own, ...remote }, () => {
      out.print(`holdfast ${own.version} (${own.runtime}, ${own.platform}, build ${own.build})`);
      if (remote === undefined) return;
      const { server } = remote;
      out.print(`server   ${describeServer(server)}`);
      for (const sdk of remote.deployedSdks ?? []) out.print(`handlers ${escapeLine(sdk)} (at registration)`);
      if (remote.deployedSdks === undefined)
        out.print("handlers unknown; to see why, run: holdfast deployments list");
      if (server.identityKey !== undefined) out.print(`signs as ${server.identityKey}`);
      if (server.restateIdentityKey !== undefined)
        out.print(`         ${server.restateIdentityKey} for Restate's SDKs`);
    });
  },
});

function describeServer(server: VersionInfo): string {
  const { runtime, build, storageFormat } = server;
  const details =
    build === undefined ? "a release from 0.1 to 0.5" : `build ${build}, storage format ${storageFormat}`;
  return `${server.version} (${runtime}, ${details})`;
}

/** Returns undefined if the list fails, because the version must remain available while a partition is down. */
async function deployedSdks(admin: AdminClient): Promise<readonly string[] | undefined> {
  const deployments = await admin.deployments.list().catch(() => undefined);
  return deployments && [...new Set(deployments.map(({ sdk }) => sdk))].toSorted();
}

import type { VersionInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command, type ConnectionOptionValues } from "../command.ts";
import type { Environment } from "../environment.ts";
import { programVersion } from "../program-version.ts";

export const version: Command = defineCommand({
  options: {
    ...connectionOptions,
    server: { type: "boolean", help: "also print the version of the server" },
  },
  examples: [
    { line: "holdfast version", help: "print the CLI version" },
    { line: "holdfast version --server --json", help: "for scripts: print the CLI and server versions" },
  ],
  async run({ options, out, environment }) {
    const own = {
      version: programVersion,
      runtime: `node/${process.versions.node}`,
      platform: `${process.platform}-${process.arch}`,
    };
    const server = options.server ? await serverVersion(options, environment) : undefined;
    out.result(server === undefined ? own : { ...own, server }, () => {
      out.print(`holdfast ${own.version} (${own.runtime}, ${own.platform})`);
      if (server === undefined) return;
      out.print(`server   ${server.version} (${server.runtime})`);
      if (server.identityKey !== undefined) out.print(`signs as ${server.identityKey}`);
      if (server.restateIdentityKey !== undefined)
        out.print(`         ${server.restateIdentityKey} for Restate's SDKs`);
    });
  },
});

async function serverVersion(
  options: ConnectionOptionValues,
  environment: Environment,
): Promise<VersionInfo> {
  const { connectClient } = await import("../shared/connect-client.ts");
  return connectClient(options, environment).admin.version();
}

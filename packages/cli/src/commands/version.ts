import { HOLDFAST_VERSION } from "@holdfast/protocol";

import { connectFlags, defineCommand, type CliCommand } from "../command.ts";

export const version: CliCommand = defineCommand({
  isLocal: true,
  options: {
    ...connectFlags,
    server: { type: "boolean", help: "also print the version of the server" },
  },
  examples: [
    { line: "holdfast version", help: "print the CLI version" },
    { line: "holdfast version --server --json", help: "for scripts: print the CLI and server versions" },
  ],
  async run({ options, out, environment }) {
    const own = {
      version: HOLDFAST_VERSION,
      runtime: `node/${process.versions.node}`,
      platform: `${process.platform}-${process.arch}`,
    };
    const connection = options.server ? await import("../shared/connect-client.ts") : undefined;
    const server = await connection?.connectClient(options, environment).admin.version();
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

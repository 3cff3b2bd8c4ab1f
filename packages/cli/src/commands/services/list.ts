import { formatPause, formatLine, type ServiceInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const list: Command = defineCommand({
  args: [],
  options: connectionOptions,
  examples: [{ line: "holdfast services list", help: "list all services" }],
  async run({ options, out, environment }) {
    const { admin } = connectClient(options, environment);
    const services = await admin.services.list();
    const none =
      "No services found. To register a deployment: holdfast deployments register http://localhost:9080";
    const columns: ReadonlyArray<ItemColumn<ServiceInfo>> = [
      ["NAME", ({ name }) => name],
      ["KIND", ({ kind, public: isPublic }) => (isPublic ? kind : `${kind}, private`)],
      ["REVISION", ({ revision }) => revision, "right"],
      ["DEPLOYMENT", ({ deployment }) => deployment],
      ["HANDLERS", ({ handlers }) => handlers.map(({ name }) => name).join(", "), "shrinks"],
    ];
    out.listResult(services, columns, none);
    if (out.isJson) return;
    for (const rule of (await admin.health()).pauses ?? []) out.note(formatLine(formatPause(rule)));
  },
});

import type { ReleaseHistory, ReleaseInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const releases: Command = defineCommand({
  description:
    "Lists the releases of a service with their health, followed by the history of which release received new calls. Both lists are " +
    "sorted newest first.",
  args: [{ name: "service", help: "name of the service" }],
  options: connectionOptions,
  examples: [{ line: "holdfast services releases billing", help: "show the release history of billing" }],
  async run({ args: [service = ""], options, out, environment }) {
    const history = await connectClient(options, environment).admin.services.releases(service);
    const releaseColumns: ReadonlyArray<ItemColumn<ReleaseInfo>> = [
      ["ID", ({ id }) => id],
      ["NAME", ({ id, name }) => (name === id ? "" : name)],
      ["STATUS", ({ status }) => status],
      ["HEALTH", ({ health }) => health],
      ["EVIDENCE", ({ healthReason }) => healthReason, "shrinks"],
      ["DEPLOYMENT", ({ deployment }) => deployment],
    ];
    const changeColumns: ReadonlyArray<ItemColumn<ReleaseHistory["changes"][number]>> = [
      ["SINCE", ({ at }) => relativeTime(at, out.now)],
      ["ACTIVE RELEASE", ({ release }) => history.releases.find(({ id }) => id === release)?.name ?? release],
      ["CAUSE", ({ cause }) => cause],
    ];
    out.result(history, () => {
      out.list(history.releases, releaseColumns, "");
      out.print();
      out.list(history.changes, changeColumns, "");
      if (history.releases.some(({ reconstructed }) => reconstructed))
        out.note(
          "Reconstructed entries predate the history. They show when a deployment was first registered, and omit earlier code at its address.",
        );
    });
  },
});

import type { DeploymentInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { deploymentStatusCell } from "../../shared/deployment-view.ts";

const RELEASE_COLUMN: ItemColumn<DeploymentInfo> = ["RELEASE", ({ release }) => release ?? ""];

export const list: Command = defineCommand({
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast deployments list", help: "list all deployments" },
    {
      line: `holdfast deployments list --json | jq -r '.[] | select(.status == "drained") | .id'`,
      help: "list the deployments that can be removed",
    },
  ],
  async run({ options, out, environment }) {
    const deployments = await connectClient(options, environment).admin.deployments.list();
    const none = "No deployments found. To register one: holdfast deployments register http://localhost:9080";
    const columns: ReadonlyArray<ItemColumn<DeploymentInfo>> = [
      ["ID", ({ id }) => id],
      ["STATUS", deploymentStatusCell],
      ["ACTIVE", ({ activeInvocations }) => activeInvocations, "right"],
      ["CREATED", ({ createdAt }) => relativeTime(createdAt, out.now)],
      ...(deployments.some(({ release }) => release !== undefined) ? [RELEASE_COLUMN] : []),
      ["URL", ({ url }) => url ?? "(in-process)", "shrinks"],
      [
        "SERVICES",
        ({ services }) => services.map((each) => `${each.name} r${each.revision}`).join(", "),
        "shrinks",
      ],
    ];
    out.result(deployments, () => {
      out.list(deployments, columns, none);
      for (const { id, status, activeInvocations: open } of deployments)
        if (status === "draining")
          out.note(
            `${id} is draining: ${open} in-flight ${open === 1 ? "invocation still uses" : "invocations still use"} it.`,
          );
    });
  },
});

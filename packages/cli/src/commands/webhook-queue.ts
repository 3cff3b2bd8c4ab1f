import {
  countNoun,
  QUEUED_DELIVERY_STATUSES,
  formatBytes,
  type QueuedDelivery,
  type WebhookQueueFilter,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import {
  mutationFlags,
  type CliCommand,
  yesFlag,
  connectFlags,
  defineCommand,
  stringFlag,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn } from "../output/output.ts";
import { pagingOptions, printPagedRows } from "../shared/paged-output.ts";

const TARGET = { name: "target", help: "SERVICE or SERVICE/HANDLER; default all", optional: true } as const;

const filterOptions = {
  id: stringFlag("ID", "only the delivery with this ID"),
  key: stringFlag("KEY", "only deliveries to this object or workflow key"),
} as const;

const statusOption = {
  status: stringFlag("STATUS", "only deliveries that are waiting, or rejected"),
} as const;

function readFilter(
  target: string | undefined,
  { id, key, status: text }: { readonly [Name in "id" | "key" | "status"]?: string | undefined },
): WebhookQueueFilter {
  const [service, handler, ...rest] = target?.split("/") ?? [];
  if (rest.length > 0 || service === "" || handler === "")
    throw usageError("The target must be SERVICE or SERVICE/HANDLER. Use --key for a key");
  const status = QUEUED_DELIVERY_STATUSES.find((each) => each === text);
  if (status !== text) throw usageError("--status must be waiting or rejected");
  return { id, service, handler, key, status };
}

function deliveries(count: number): string {
  return countNoun(count, "delivery", "deliveries");
}

export const list: CliCommand = defineCommand({
  args: [TARGET],
  options: { ...filterOptions, ...statusOption, ...pagingOptions, ...connectFlags },
  examples: [
    { line: "holdfast webhook-queue list hooks/github", help: "list the deliveries to one handler" },
  ],
  async run({ args: [target], options, out, admin }) {
    const columns: ReadonlyArray<CliListColumn<QueuedDelivery>> = [
      ["ID", ({ id }) => id],
      ["HANDLER", ({ service, handler }) => `${service}/${handler}`],
      ["KEY", ({ key }) => key, "shrinks"],
      ["STATUS", ({ status }) => status],
      ["RECEIVED", ({ receivedAt }) => relativeTime(receivedAt, out.now)],
      ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
      ["ERROR", ({ error = "" }) => error, "shrinks"],
    ];
    const found = admin.webhookQueue.each(readFilter(target, options));
    await printPagedRows(out, found, options, { columns, empty: "No queued deliveries found." });
  },
});

export const retry: CliCommand = defineCommand({
  args: [TARGET],
  options: { ...filterOptions, ...mutationFlags },
  examples: [
    { line: "holdfast webhook-queue retry hooks/github", help: "retry after you correct the secret" },
  ],
  async run({ args: [target], options, out, admin }) {
    const result = await admin.webhookQueue.retry(readFilter(target, options));
    out.result(result, () => out.print(`${deliveries(result.count)} will be verified again`));
  },
});

const remove: CliCommand = defineCommand({
  description: "The sender has received a response for these deliveries, and may not send them again.",
  args: [TARGET],
  options: { ...filterOptions, ...statusOption, ...yesFlag, ...mutationFlags },
  examples: [
    { line: "holdfast webhook-queue delete --status rejected", help: "delete all rejected deliveries" },
  ],
  async run({ args: [target], options, out, admin }) {
    const filter = readFilter(target, options);
    const { webhookQueue } = admin;
    if (!options.yes) {
      let count = 0;
      for await (const _ of webhookQueue.each(filter)) count += 1;
      if (!(await out.confirm(`Delete ${deliveries(count)}?`))) return ExitCode.failed;
    }
    const isFiltered = Object.values(filter).some((value) => value !== undefined);
    const result = await webhookQueue.delete(isFiltered ? filter : "all");
    out.result(result, () => out.print(`Deleted ${deliveries(result.count)}`));
    return ExitCode.ok;
  },
});
export { remove as delete };

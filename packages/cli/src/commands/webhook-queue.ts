import {
  countNoun,
  QUEUED_DELIVERY_STATUSES,
  formatBytes,
  type QueuedDelivery,
  type WebhookQueueFilter,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import {
  mutationOptions,
  type Command,
  confirmOption,
  connectionOptions,
  defineCommand,
  stringOption,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { relativeTime } from "../output/format-time.ts";
import type { ItemColumn } from "../output/output.ts";
import { pagingOptions, showRows } from "../shared/paged-output.ts";

const TARGET = { name: "target", help: "SERVICE or SERVICE/HANDLER; default all", optional: true } as const;

const filterOptions = {
  id: stringOption("ID", "only the delivery with this ID"),
  key: stringOption("KEY", "only deliveries to this object or workflow key"),
} as const;

const statusOption = {
  status: stringOption("STATUS", "only deliveries that are waiting, or rejected"),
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

export const list: Command = defineCommand({
  args: [TARGET],
  options: { ...filterOptions, ...statusOption, ...pagingOptions, ...connectionOptions },
  examples: [
    { line: "holdfast webhook-queue list hooks/github", help: "list the deliveries to one handler" },
  ],
  async run({ args: [target], options, out, admin }) {
    const columns: ReadonlyArray<ItemColumn<QueuedDelivery>> = [
      ["ID", ({ id }) => id],
      ["HANDLER", ({ service, handler }) => `${service}/${handler}`],
      ["KEY", ({ key }) => key, "shrinks"],
      ["STATUS", ({ status }) => status],
      ["RECEIVED", ({ receivedAt }) => relativeTime(receivedAt, out.now)],
      ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
      ["ERROR", ({ error = "" }) => error, "shrinks"],
    ];
    const found = admin.webhookQueue.each(readFilter(target, options));
    await showRows(out, found, options, { columns, empty: "No queued deliveries found." });
  },
});

export const retry: Command = defineCommand({
  args: [TARGET],
  options: { ...filterOptions, ...mutationOptions },
  examples: [
    { line: "holdfast webhook-queue retry hooks/github", help: "retry after you correct the secret" },
  ],
  async run({ args: [target], options, out, admin }) {
    const result = await admin.webhookQueue.retry(readFilter(target, options));
    out.result(result, () => out.print(`${deliveries(result.count)} will be verified again`));
  },
});

const remove: Command = defineCommand({
  description: "The sender has received a response for these deliveries, and may not send them again.",
  args: [TARGET],
  options: { ...filterOptions, ...statusOption, ...confirmOption, ...mutationOptions },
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

import type { SubscriptionDetail, SubscriptionInfo } from "@holdfast/protocol";

import { mutationFlags, type CliCommand, connectFlags, defineCommand, stringFlag } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../../output/output.ts";
import { parseKafkaProperties } from "./properties.ts";

const COLUMNS: ReadonlyArray<CliListColumn<SubscriptionInfo>> = [
  ["ID", ({ id }) => id],
  ["SOURCE", ({ source }) => source.replace("kafka://", "")],
  ["SINK", ({ sink }) => sink.replace("service://", "")],
  ["STATUS", ({ status }) => status],
  ["LAG", ({ lag }) => lag, "right"],
  ["FAILURES", ({ failureCount }) => failureCount, "right"],
  ["LAST ERROR", ({ lastError }) => lastError?.message, "shrinks"],
];
const ID = { name: "id", help: "subscription ID" } as const;

function withScheme(scheme: string, address: string): string {
  return address.includes("://") ? address : `${scheme}://${address}`;
}

export const create: CliCommand = defineCommand({
  description: "Repeating the command with the same arguments changes nothing.",
  args: [
    { name: "source", help: "CLUSTER/TOPIC" },
    { name: "sink", help: "SERVICE/HANDLER" },
    { name: "options", help: "options as NAME=VALUE", optional: true, many: true },
  ],
  options: mutationFlags,
  examples: [
    {
      line: "holdfast subscriptions create main/orders cart/add auto.offset.reset=earliest",
      help: "call cart/add for every record of the topic orders",
    },
  ],
  async run({ args: [source = "", sink = "", ...pairs], out, admin }) {
    const created = await admin.subscriptions.create({
      source: withScheme("kafka", source),
      sink: withScheme("service", sink),
      options: parseKafkaProperties(pairs),
    });
    out.result(created, () => {
      out.print(`${created.id} sends ${created.source} to ${created.sink}`);
      out.print(`Group: ${created.groupId}`);
      const stall = created.status === "failing" ? [`Not reading yet: ${created.lastError?.message}`] : [];
      const [failure] = created.failures;
      const failed =
        failure === undefined
          ? []
          : [
              `Partition ${failure.partition}: ${failure.message}. To list all failures, run: holdfast subscriptions describe ${created.id}`,
            ];
      out.warnings([...created.warnings, ...stall, ...failed]);
    });
  },
});

export const list: CliCommand = defineCommand({
  options: connectFlags,
  examples: [
    { line: "holdfast subscriptions list", help: "show the lag and last error of each subscription" },
  ],
  async run({ out, admin }) {
    const items = await admin.subscriptions.list();
    if (out.isJson) items.forEach((item) => out.jsonLine(item));
    else out.list(items, COLUMNS, "No subscriptions found.");
  },
});

export const describe: CliCommand = defineCommand({
  args: [ID],
  options: connectFlags,
  examples: [
    { line: "holdfast subscriptions describe sub_1…", help: "show the group and the failed records" },
  ],
  async run({ args: [id = ""], out, admin }) {
    const detail = await admin.subscriptions.get(id);
    out.result(detail, () => show(detail, out));
  },
});

function show(detail: SubscriptionDetail, out: CliOutput): void {
  const { id, source, sink, status, options, lastError } = detail;
  out.print(`${id} sends ${source} to ${sink} (${status})`);
  out.print(`Group: ${detail.groupId}`);
  for (const [name, value] of Object.entries(options)) out.print(`Option: ${name}=${value}`);
  if (lastError !== undefined)
    out.print(`Last error (${relativeTime(lastError.at, out.now)}): ${lastError.message}`);
  out.print("");
  out.list(
    detail.partitions,
    [
      ["PARTITION", ({ partition }) => partition, "right"],
      ["NEXT OFFSET", ({ offset }) => offset, "right"],
      ["LAG", ({ lag }) => lag, "right"],
      [
        "SKIPPED",
        ({ skipped }) =>
          skipped && `${skipped.count} (offsets ${skipped.firstOffset} to ${skipped.lastOffset})`,
      ],
    ],
    "The topic has not been read yet.",
  );
  out.print("");
  out.list(
    detail.failures,
    [
      ["FAILED", ({ at }) => relativeTime(at, out.now)],
      ["PARTITION", ({ partition }) => partition, "right"],
      ["OFFSET", ({ offset }) => offset, "right"],
      ["INVOCATION", ({ invocationId }) => invocationId],
      ["REASON", ({ message }) => message],
    ],
    "No records have failed.",
  );
  out.warnings(detail.warnings);
}

export const update: CliCommand = defineCommand({
  description:
    "The subscription keeps its position, so no record is skipped or repeated. Invocations that have started keep their handler.",
  args: [ID, { name: "options", help: "options to set, as NAME=VALUE", optional: true, many: true }],
  options: {
    sink: stringFlag("SERVICE/HANDLER", "send all further records to this handler"),
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast subscriptions update sub_1… --sink basket/add", help: "follow a renamed service" },
  ],
  async run({ args: [id = "", ...pairs], options, out, admin }) {
    const updated = await admin.subscriptions.update(id, {
      ...(options.sink === undefined ? {} : { sink: withScheme("service", options.sink) }),
      ...(pairs.length === 0 ? {} : { options: parseKafkaProperties(pairs) }),
    });
    out.result(updated, () => {
      out.print(`${updated.id} sends ${updated.source} to ${updated.sink}`);
      out.warnings(updated.warnings);
    });
  },
});

const remove: CliCommand = defineCommand({
  description:
    "Prints the subscription's consumer group. To continue at the same position, pass exactly that group as group.id to the new subscription. Invocations that have started keep running.",
  args: [ID],
  options: mutationFlags,
  examples: [{ line: "holdfast subscriptions delete sub_1…", help: "stop reading the topic" }],
  async run({ args: [id = ""], out, admin }) {
    const deleted = await admin.subscriptions.delete(id);
    out.result({ ...deleted, removed: true }, () => {
      out.print(`${id} deleted`);
      out.print(`Group: ${deleted.groupId}`);
      out.warnings(deleted.warnings);
    });
  },
});
export { remove as delete };

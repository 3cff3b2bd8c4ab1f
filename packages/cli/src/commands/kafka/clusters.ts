import { readFile } from "node:fs/promises";
import { resolve } from "node:path";

import { describeError, type KafkaClusterInfo } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { mutationFlags, connectFlags, defineCommand, type CliCommand } from "../../command.ts";
import { parseKafkaProperties } from "./properties.ts";

const NAME = { name: "name", help: "cluster name" } as const;

async function readLines(path: string): Promise<string[]> {
  const text = await readFile(path, "utf8").catch((error: unknown) => {
    throw usageError(`--file cannot be read: ${describeError(error)}`);
  });
  return text.split("\n").filter((line) => !/^\s*(#|$)/.test(line));
}

function saveCommand(verb: "create" | "update", description: string): CliCommand {
  return defineCommand({
    description,
    args: [NAME, { name: "properties", help: "client properties as NAME=VALUE", optional: true, many: true }],
    options: {
      file: { type: "string", short: "f", value: "FILE", help: "read properties from a file, one per line" },
      ...mutationFlags,
    },
    examples: [
      {
        line: `holdfast kafka-clusters ${verb} main bootstrap.servers=broker:9092`,
        help: "connect without TLS",
      },
      { line: `holdfast kafka-clusters ${verb} main -f main.properties`, help: "keep credentials in a file" },
    ],
    async run({ args: [name = "", ...pairs], options, out, environment, admin }) {
      const lines =
        options.file === undefined ? [] : await readLines(resolve(environment.directory, options.file));
      const { kafkaClusters } = admin;
      const cluster = await kafkaClusters[verb](name, parseKafkaProperties([...lines, ...pairs]));
      out.result(cluster, () => {
        out.print(`${name} ${verb}d`);
        out.warnings(cluster.info.map(({ message }) => message));
      });
    },
  });
}

export const create: CliCommand = saveCommand(
  "create",
  "The server does not connect until a subscription uses the cluster.",
);
export const update: CliCommand = saveCommand(
  "update",
  "Replaces all properties. The value *** keeps the stored value.",
);

function propertiesText({ properties }: KafkaClusterInfo): string {
  return Object.entries(properties)
    .map((pair) => pair.join("="))
    .join(" ");
}

export const list: CliCommand = defineCommand({
  options: connectFlags,
  examples: [{ line: "holdfast kafka-clusters list", help: "list the clusters without their credentials" }],
  async run({ out, admin }) {
    const items = await admin.kafkaClusters.list();
    if (out.isJson) return items.forEach((item) => out.jsonLine(item));
    out.list(
      items,
      [
        ["NAME", ({ name }) => name],
        ["PROPERTIES", propertiesText, "shrinks"],
      ],
      "No Kafka clusters found.",
    );
  },
});

const remove: CliCommand = defineCommand({
  args: [NAME],
  options: {
    force: { type: "boolean", help: "delete the cluster even if subscriptions use it" },
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast kafka-clusters delete main", help: "delete a cluster that is no longer used" },
  ],
  async run({ args: [name = ""], options, out, admin }) {
    await admin.kafkaClusters.delete(name, { force: options.force });
    out.result({ name, removed: true }, () => out.print(`${name} deleted`));
  },
});
export { remove as delete };

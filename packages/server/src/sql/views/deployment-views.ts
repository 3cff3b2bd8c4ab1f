/** Views of deployments and services. There are few deployments and services, and all of them are held in memory. */

import { IN_PROCESS_SCHEME, type DeploymentRow, type ServiceRow } from "@holdfast/engine";
import type { ServiceKind } from "@holdfast/protocol";

import { instantCell } from "../cell.ts";
import { defineView } from "../view.ts";

const TYPES: Readonly<Record<ServiceKind, string>> = {
  service: "service",
  object: "virtual_object",
  workflow: "workflow",
};

export const deploymentView = defineView<DeploymentRow>({
  name: "sys_deployment",
  meaning: "Registered deployments.",
  columns: [
    { name: "id", type: "text", meaning: "ID of the deployment", sql: "d.key" },
    {
      name: "ty",
      type: "text",
      meaning: "Type of the deployment: http or in_process",
      read: ({ url }) => typeOf(url),
    },
    { name: "endpoint", type: "text", meaning: "URL of the deployment", read: ({ url }) => url },
    {
      name: "created_at",
      type: "instant",
      meaning: "Time of registration",
      read: ({ createdAt }) => instantCell(createdAt),
    },
    {
      name: "min_service_protocol_version",
      type: "integer",
      meaning: "Lowest supported version of Restate's protocol. NULL for other protocols",
      read: ({ manifest }) => manifest.restate?.minProtocolVersion,
    },
    {
      name: "max_service_protocol_version",
      type: "integer",
      meaning: "Highest supported version of Restate's protocol. NULL for other protocols",
      read: ({ manifest }) => manifest.restate?.maxProtocolVersion,
    },
    {
      name: "services",
      type: "texts",
      meaning: "Names of the deployment's services",
      read: ({ manifest }) => JSON.stringify(manifest.services.map(({ name }) => name)),
    },
  ],
  branches: { whole: { from: "main.deployments AS d" } },
  row: ["d.key"],
  find: ({ tables }, id) => found(tables.deployments.get(String(id)), `deployment ${id}`),
});

export const serviceView = defineView<ServiceRow>({
  name: "sys_service",
  meaning: "Registered services, each at its newest revision.",
  columns: [
    { name: "name", type: "text", meaning: "Name of the service", sql: "s.value" },
    {
      name: "revision",
      type: "integer",
      meaning: "Number of the newest revision",
      read: (row) => row.revision,
    },
    {
      name: "public",
      type: "boolean",
      meaning: "Whether the service can be called through the ingress",
      read: ({ manifest }) => manifest.ingressPrivate !== true,
    },
    {
      name: "ty",
      type: "text",
      meaning: "Type of the service: service, virtual_object or workflow",
      read: ({ manifest }) => TYPES[manifest.kind],
    },
    {
      name: "deployment_id",
      type: "text",
      meaning: "ID of the deployment that receives new invocations",
      read: ({ deployment }) => deployment,
    },
  ],
  branches: { whole: { from: "json_each(holdfast_names('services')) AS s" } },
  row: ["s.value"],
  find: ({ tables }, name) => found(tables.service(String(name)), `service ${name}`),
});

function typeOf(url: string): string {
  return url.startsWith(IN_PROCESS_SCHEME) ? "in_process" : "http";
}

function found<Row>(row: Row | undefined, what: string): Row {
  if (row === undefined) throw new Error(`The store has no ${what}`);
  return row;
}

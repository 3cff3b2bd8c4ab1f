/** Views of deployments and services. There are few deployments and services, and all of them are held in memory. */

import { IN_PROCESS_SCHEME, type DeploymentRow, type ServiceEntry } from "@holdfast/engine";
import type { ServiceKind } from "@holdfast/protocol";

import { toSqlTime } from "../sqlite-cell.ts";
import { column, defineView, sqlColumn, requireRow } from "../view.ts";

const TYPES: Readonly<Record<ServiceKind, string>> = {
  service: "service",
  object: "virtual_object",
  workflow: "workflow",
};

export const sysDeploymentSqlView = defineView<DeploymentRow>({
  name: "sys_deployment",
  meaning: "Registered deployments.",
  columns: [
    sqlColumn("id", "text", "ID of the deployment", "d.key"),
    column("ty", "text", "Type of the deployment: http or in_process", ({ url }) =>
      url.startsWith(IN_PROCESS_SCHEME) ? "in_process" : "http",
    ),
    column("endpoint", "text", "URL of the deployment", ({ url }) => url),
    column("created_at", "instant", "Time of registration", ({ createdAt }) => toSqlTime(createdAt)),
    column(
      "min_service_protocol_version",
      "integer",
      "Lowest supported version of Restate's protocol. NULL for other protocols",
      ({ manifest }) => manifest.restate?.minProtocolVersion,
    ),
    column(
      "max_service_protocol_version",
      "integer",
      "Highest supported version of Restate's protocol. NULL for other protocols",
      ({ manifest }) => manifest.restate?.maxProtocolVersion,
    ),
    column("services", "texts", "Names of the deployment's services", ({ manifest }) =>
      JSON.stringify(manifest.services.map(({ name }) => name)),
    ),
  ],
  branches: { whole: { from: "main.deployments AS d" } },
  row: ["d.key"],
  find: ({ tables }, id) => requireRow(tables.deployments.get(String(id))),
});

export const serviceSqlView = defineView<ServiceEntry>({
  name: "sys_service",
  meaning: "Registered services, each at its newest revision.",
  columns: [
    sqlColumn("name", "text", "Name of the service", "s.value"),
    column("revision", "integer", "Number of the newest revision", (row) => row.revision),
    column(
      "public",
      "boolean",
      "Whether the service can be called through the ingress",
      ({ manifest }) => manifest.ingressPrivate !== true,
    ),
    column(
      "ty",
      "text",
      "Type of the service: service, virtual_object or workflow",
      ({ manifest }) => TYPES[manifest.kind],
    ),
    column(
      "deployment_id",
      "text",
      "ID of the deployment that receives new invocations",
      ({ deployment }) => deployment,
    ),
  ],
  branches: { whole: { from: "json_each(holdfast_names('services')) AS s" } },
  row: ["s.value"],
  find: ({ tables }, name) => requireRow(tables.service(String(name))),
});

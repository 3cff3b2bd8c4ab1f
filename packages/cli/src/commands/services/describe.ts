import {
  formatPause,
  formatLimitRule,
  type LimitRuleInfo,
  formatDuration,
  formatDurations,
  UNLIMITED,
  type HandlerInfo,
  type ServiceInfo,
} from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { curlCommand } from "../../handler-calls/curl-command.ts";
import type { Output } from "../../output/output.ts";
import type { Cell } from "../../output/table.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const describe: Command = defineCommand({
  args: [{ name: "service", help: "name of the service" }],
  options: connectionOptions,
  examples: [
    { line: "holdfast services describe deploy", help: "show the handlers, options and example calls" },
  ],
  async run({ args, options, out, environment }) {
    const { admin } = connectClient(options, environment);
    const service = await admin.services.get(args[0] ?? "");
    if (out.isJson) {
      out.document(service);
      return;
    }
    const { ingressUrl } = await admin.version();
    const rules = (await admin.limitRules.list()).filter(({ handler }) =>
      handler?.startsWith(`${service.name}/`),
    );
    show(service, rules, ingressUrl, out);
  },
});

function show(service: ServiceInfo, rules: readonly LimitRuleInfo[], ingressUrl: string, out: Output): void {
  const { name, kind, revision, deployment, documentation, metadata, handlers } = service;
  const taking = handlers.filter(({ versioning }) => versioning === "newest").map((handler) => handler.name);
  out.fields([
    ["Name", name],
    ["Kind", kind],
    ["Revision", String(revision)],
    ["Deployment", deployment],
    ["Public", service.public ? "yes" : "no (only other handlers can call it)"],
    ["Newest versioning", taking.length === 0 ? undefined : taking.join(", ")],
    ["Description", documentation],
    ...handlers.flatMap(({ name: handler, timeoutMs, onFailure }) => [
      [`Timeout of ${handler}`, timeoutMs === undefined ? undefined : formatDuration(timeoutMs)] as const,
      [`On failure of ${handler}`, onFailure] as const,
    ]),
    ...handlers.map(({ name: handler, on, batch }) => {
      const batches = batch && `, in batches of up to ${batch.size} within ${formatDuration(batch.withinMs)}`;
      return [`Events of ${handler}`, on && on.join(", ") + (batches ?? "")] as const;
    }),
    ...handlers.map(
      ({ name: handler, cancelOn }) => [`Events that cancel ${handler}`, cancelOn?.join(", ")] as const,
    ),
    ...rules.map((rule) =>
      rule.concurrency === 0 && !rule.disabled
        ? (["Pause", { text: formatPause(rule), style: "yellow" }] as const)
        : ([`Rule ${rule.handler}`, rule.disabled ? "disabled" : formatLimitRule(rule)] as const),
    ),
    ...Object.entries(metadata ?? {}).map(([key, value]) => [`Metadata ${key}`, value] as const),
  ]);
  out.heading("Handlers");
  const titles = ["NAME", "KIND", "RETRY", ...formatDurations(handlers[0] ?? {}).keys()];
  out.table(
    titles.map((title) => ({ title })),
    handlers.map(handlerRow),
  );
  const callable = handlers.filter((handler) => handler.public);
  if (callable.length === 0 || ingressUrl === "") return;
  out.heading("Example calls");
  for (const handler of callable) out.print(`  ${curlCommand(ingressUrl, service, handler)}`);
}

function handlerRow(handler: HandlerInfo): readonly Cell[] {
  const { initialIntervalMs, factor, maxIntervalMs, maxAttempts, onMaxAttempts } = handler.retryPolicy;
  const cap = maxIntervalMs < UNLIMITED ? ` up to ${formatDuration(maxIntervalMs)}` : "";
  const growth = factor === 1 ? "" : ` ×${factor}${cap}`;
  const end = maxAttempts < UNLIMITED ? `${onMaxAttempts} after ${maxAttempts}` : "unlimited attempts";
  return [
    handler.public ? handler.name : { text: `${handler.name} (private)`, style: "dim" },
    handler.kind,
    `${formatDuration(initialIntervalMs)}${growth}, ${end}`,
    ...[...formatDurations(handler).values()].map(({ text }) => text),
  ];
}

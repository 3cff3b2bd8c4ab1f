/** The commands for services, except `rollback`, `retire` and `reinstate`. */

import {
  formatDuration,
  formatHandlerDurations,
  formatLimitRule,
  escapeLine,
  formatLimitPattern,
  formatPause,
  formatStoppedTrigger,
  type HandlerInfo,
  type LimitRuleInfo,
  normalizeLimitPattern,
  type ReleaseHistory,
  type ReleaseInfo,
  type ServiceInfo,
  shellQuote,
  UNLIMITED,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { mutationFlags, type CliCommand, connectFlags, defineCommand } from "../command.ts";
import { curlCommand } from "../handler-calls/curl-command.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import type { CliCell } from "../output/table.ts";
import {
  formatRule,
  pauseScopeOption,
  pauseTargetArg,
  readPauseTarget,
} from "../shared/limit-rule-arguments.ts";

export const list: CliCommand = defineCommand({
  options: connectFlags,
  examples: [{ line: "holdfast services list", help: "list all services" }],
  async run({ out, admin }) {
    const services = await admin.services.list();
    const none =
      "No services found. To register a deployment: holdfast deployments register http://localhost:9080";
    const columns: ReadonlyArray<CliListColumn<ServiceInfo>> = [
      ["NAME", ({ name }) => name],
      ["KIND", ({ kind, public: isPublic }) => (isPublic ? kind : `${kind}, private`)],
      ["REVISION", ({ revision }) => revision, "right"],
      ["DEPLOYMENT", ({ deployment }) => deployment],
      ["HANDLERS", ({ handlers }) => handlers.map(({ name }) => name).join(", "), "shrinks"],
    ];
    out.listResult(services, columns, none);
    if (out.isJson) return;
    const retired = await admin.services.retired();
    if (retired.length > 0) out.note(`Retired: ${retired.map(({ name }) => name).join(", ")}`);
    for (const rule of (await admin.health()).pauses ?? []) out.note(escapeLine(formatPause(rule)));
  },
});

export const describe: CliCommand = defineCommand({
  args: [{ name: "service", help: "name of the service" }],
  options: connectFlags,
  examples: [
    { line: "holdfast services describe deploy", help: "show the handlers, options and example calls" },
  ],
  async run({ args, out, admin }) {
    const service = await admin.services.get(args[0] ?? "");
    if (out.isJson) {
      out.document(service);
      return;
    }
    const { ingressUrl } = await admin.version();
    const rules = (await admin.limitRules.list()).filter(({ handler }) =>
      handler?.startsWith(`${service.name}/`),
    );
    showService(service, rules, ingressUrl, out);
  },
});

function showService(
  service: ServiceInfo,
  rules: readonly LimitRuleInfo[],
  ingressUrl: string,
  out: CliOutput,
): void {
  const { name, kind, revision, deployment, documentation, metadata, handlers } = service;
  const taking = handlers.filter(({ versioning }) => versioning === "newest").map((handler) => handler.name);
  out.fields([
    ["Name", name],
    ["Kind", kind],
    ["Revision", String(revision)],
    ["Deployment", deployment],
    ["Retired", service.retiredAt && relativeTime(service.retiredAt, out.now)],
    ...(service.stoppedTriggers ?? []).map(
      (stop) => ["Stopped trigger", formatStoppedTrigger(stop)] as const,
    ),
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
  const titles = ["NAME", "KIND", "RETRY", ...formatHandlerDurations(handlers[0] ?? {}).keys()];
  out.table(
    titles.map((title) => ({ title })),
    handlers.map(handlerRow),
  );
  const callable = handlers.filter((handler) => handler.public);
  if (callable.length === 0 || ingressUrl === "" || service.retiredAt !== undefined) return;
  out.heading("Example calls");
  for (const handler of callable) out.print(`  ${curlCommand(ingressUrl, service, handler)}`);
}

function handlerRow(handler: HandlerInfo): readonly CliCell[] {
  const { initialIntervalMs, factor, maxIntervalMs, maxAttempts, onMaxAttempts } = handler.retryPolicy;
  const cap = maxIntervalMs < UNLIMITED ? ` up to ${formatDuration(maxIntervalMs)}` : "";
  const growth = factor === 1 ? "" : ` ×${factor}${cap}`;
  const end = maxAttempts < UNLIMITED ? `${onMaxAttempts} after ${maxAttempts}` : "unlimited attempts";
  return [
    handler.public ? handler.name : { text: `${handler.name} (private)`, style: "dim" },
    handler.kind,
    `${formatDuration(initialIntervalMs)}${growth}, ${end}`,
    ...[...formatHandlerDurations(handler).values()].map(({ text }) => text),
  ];
}

export const releases: CliCommand = defineCommand({
  description:
    "Lists the releases of a service with their health, followed by the history of which release received new calls. Both lists are " +
    "sorted newest first.",
  args: [{ name: "service", help: "name of the service" }],
  options: connectFlags,
  examples: [{ line: "holdfast services releases billing", help: "show the release history of billing" }],
  async run({ args: [service = ""], out, admin }) {
    const history = await admin.services.releases(service);
    const releaseColumns: ReadonlyArray<CliListColumn<ReleaseInfo>> = [
      ["ID", ({ id }) => id],
      ["NAME", ({ id, name }) => (name === id ? "" : name)],
      ["STATUS", ({ status }) => status],
      ["HEALTH", ({ health }) => health],
      ["EVIDENCE", ({ healthReason }) => healthReason, "shrinks"],
      ["DEPLOYMENT", ({ deployment }) => deployment],
    ];
    const changeColumns: ReadonlyArray<CliListColumn<ReleaseHistory["changes"][number]>> = [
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

export const pause: CliCommand = defineCommand({
  description:
    "Sets a rule with a limit of 0, so no attempt starts for new, queued, retrying or suspended invocations. Running handlers " +
    "finish their current steps and then wait. Queued calls with an expiry can still expire. " +
    "Use services resume to restore the previous rule.",
  args: [pauseTargetArg],
  options: {
    ...pauseScopeOption,
    refuse: {
      type: "boolean",
      help: "reject external calls with 503 and the reason instead of queuing them",
    },
    ...mutationFlags,
    because: {
      ...mutationFlags.because,
      help: "the reason for the pause, shown on waiting invocations and recorded in the audit log",
    },
  },
  examples: [
    {
      line: 'holdfast services pause billing --reason "gateway is down"',
      help: "pause a service and queue its calls",
    },
    {
      line: 'holdfast services pause --scope acme --refuse --reason "unpaid"',
      help: "pause a scope and reject its calls with 503",
    },
  ],
  async run({ args, options, out, admin }) {
    const pattern = readPauseTarget(args[0], options.scope);
    const { because = "", refuse } = options;
    if (because.trim() === "")
      throw usageError("A pause requires a reason", { hint: 'For example: --reason "gateway is down"' });
    const rule = await admin.limitRules.pause({
      pattern,
      because,
      refuse,
    });
    const named =
      rule.handler === undefined ? `--scope=${shellQuote(rule.pattern)}` : shellQuote(rule.handler);
    out.result(rule, () => {
      out.print(formatPause(rule));
      if (rule.expireAfter !== undefined) out.note(`Queued calls still expire after ${rule.expireAfter}.`);
      out.note(`To resume: holdfast services resume ${named}`);
    });
  },
});

export const resume: CliCommand = defineCommand({
  description:
    "Restores the rule that applied before the pause. If there was none, all waiting invocations start immediately. To start them " +
    "gradually, first set a rate with rules set, which does not end the pause.",
  args: [pauseTargetArg],
  options: { ...pauseScopeOption, ...mutationFlags },
  examples: [
    { line: "holdfast services resume billing", help: "resume a service and start its queued calls" },
  ],
  async run({ args, options, out, admin }) {
    const pattern = normalizeLimitPattern(readPauseTarget(args[0], options.scope));
    const response = await admin.limitRules.resume(pattern);
    const limit = response.rule === undefined ? "" : `: ${formatRule(response.rule)}`;
    const isStillHeld = response.rule?.concurrency === 0 && !response.rule.disabled;
    const state = isStillHeld ? "remains paused: its own rule has a limit of 0" : `resumed${limit}`;
    out.result(response, () => out.print(`${formatLimitPattern(pattern)} ${state}`));
  },
});

/** Chooses the format of a receiver from its URL. */

import type { AlertFormat } from "@holdfast/protocol";

type Rule = {
  readonly format: AlertFormat;
  /** Each entry matches a domain and its subdomains. */
  readonly domains: readonly string[];
  /** The path that a URL on those domains must have. The same domains also have endpoints that accept arbitrary JSON. */
  readonly path: RegExp;
  /** A path that is distinctive enough to identify the product on any host, such as a reverse proxy. */
  readonly proxiedPath: RegExp;
};

const RULES: readonly Rule[] = [
  {
    format: "slack",
    domains: ["hooks.slack.com", "hooks.slack-gov.com"],
    // Workflow Builder (/triggers/, /workflows/) takes flat variables, which the generic format provides.
    path: /^\/services\//,
    proxiedPath: /\/services\/T[A-Z\d]+\/B[A-Z\d]+\/\w+$/,
  },
  {
    format: "discord",
    domains: ["discord.com", "discordapp.com"],
    path: /^\//,
    proxiedPath: /\/api(\/v\d+)?\/webhooks\/\d{17,20}\/[\w-]+$/,
  },
  {
    format: "teams",
    domains: [
      "api.powerplatform.com",
      "logic.azure.com",
      "logic.azure.us",
      "powerautomate.com",
      "flow.microsoft.com",
      "webhook.office.com",
      "outlook.office.com",
      "outlook.office365.com",
    ],
    path: /^\//,
    proxiedPath: /\/workflows\/[\w-]+\/triggers\/manual\/paths\/invoke$|\/webhookb2\//,
  },
  {
    format: "google-chat",
    domains: ["chat.googleapis.com"],
    path: /^\//,
    proxiedPath: /\/v1\/spaces\/[\w-]+\/messages$/,
  },
  {
    format: "pagerduty",
    domains: ["events.pagerduty.com", "events.eu.pagerduty.com"],
    // Custom event transformers (/integration/) take arbitrary JSON.
    path: /^\/v2\/enqueue\/?$/,
    proxiedPath: /\/v2\/enqueue$/,
  },
];

export function detectAlertFormat(url: URL): AlertFormat {
  const rule = ruleForHost(url);
  if (rule !== undefined) return rule.path.test(url.pathname) ? rule.format : "webhook";
  return RULES.find(({ proxiedPath }) => proxiedPath.test(url.pathname))?.format ?? "webhook";
}

/** Returns the product that owns the URL's host, regardless of the path. */
export function alertFormatOfHost(url: URL): AlertFormat | undefined {
  return ruleForHost(url)?.format;
}

function ruleForHost({ hostname }: URL): Rule | undefined {
  const host = `.${hostname.replace(/\.$/, "")}`;
  return RULES.find(({ domains }) => domains.some((domain) => host.endsWith(`.${domain}`)));
}

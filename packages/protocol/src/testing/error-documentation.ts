/** Generates docs/errors.md from the catalogue. */

import { errorCatalogue, type ErrorCatalogueEntry, type ErrorSource } from "../error-catalogue.ts";

const SECTIONS: ReadonlyArray<readonly [ErrorSource, string]> = [
  ["ingress", "Calling handlers"],
  ["admin", "Admin API"],
  ["invocation", "Invocation failures"],
];

const INTRODUCTION = `# Errors

Every error has a stable code, an HTTP status, a message and a hint. Programs should branch on the code in the \`error\` field, because
messages and hints can change in any release. See [HTTP API](reference/http-api.md#errors) for the format, and for the
\`source\` by which this page is grouped.

A 4xx status means that the caller can correct the request. A 5xx status means that the server failed or is unavailable, and that a
retry may succeed. In the entries below, ‹name› is a placeholder for a value.

This page is generated from \`packages/protocol/src/error-catalogue.ts\`.
`;

/** Returns the complete page as Markdown. */
export function errorDocumentation(): string {
  const entries: ReadonlyArray<readonly [string, ErrorCatalogueEntry]> = Object.entries(errorCatalogue);
  let text = INTRODUCTION;
  for (const [source, title] of SECTIONS) {
    text += `\n## ${title}\n`;
    for (const [code, entry] of entries) {
      if (entry.source === source) text += describe(code, entry);
    }
  }
  return text;
}

function describe(code: string, entry: ErrorCatalogueEntry): string {
  return `\n### ${code}\n\n**${entry.status}** · ${entry.message.replaceAll(/\{(\w+)\}/g, "‹$1›")}\n\n${entry.hint.replaceAll(/<(\w+)>/g, "‹$1›")}\n`;
}

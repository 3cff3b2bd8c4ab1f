/** Generates docs/errors.md from the catalogue. */

import { errorCatalogue } from "./error-catalogue.ts";
import type { ErrorEntry, ErrorSource } from "./error-entry.ts";

const SECTIONS: ReadonlyArray<readonly [ErrorSource, string]> = [
  ["ingress", "Calling handlers"],
  ["admin", "Operating"],
  ["invocation", "On invocations"],
];

const INTRODUCTION = `# Errors

Every error has a stable code, an HTTP status, a message and a hint. Programs should look at the code, the field \`error\`: messages may
change with any release. [http.md](http.md#errors) explains the other fields.

\`\`\`json
{
  "code": 404,
  "error": "service-not-found",
  "message": "Service \\"Greeter\\" is not registered",
  "hint": "…",
  "docs": "docs/errors.md#service-not-found",
  "details": { "service": "Greeter" },
  "source": "ingress"
}
\`\`\`

| section | \`source\` | meaning |
|---|---|---|
| [Calling handlers](#calling-handlers) | \`ingress\` | a call was refused, and nothing was started (except with \`outcome-unknown\`) |
| [Operating](#operating) | \`admin\` | a request to the admin API failed |
| [On invocations](#on-invocations) | \`invocation\` | a handler or an attempt failed |

The caller can correct a 4xx. With a 5xx the server is at fault or unavailable, and the same request may succeed later.

This page is generated from \`packages/protocol/src/error-catalogue.ts\`.
`;

/** Returns the complete page as Markdown. */
export function errorDocumentation(): string {
  const entries: ReadonlyArray<readonly [string, ErrorEntry]> = Object.entries(errorCatalogue);
  let text = INTRODUCTION;
  for (const [source, title] of SECTIONS) {
    text += `\n## ${title}\n`;
    for (const [code, entry] of entries) {
      if (entry.source === source) text += describe(code, entry);
    }
  }
  return text;
}

function describe(code: string, entry: ErrorEntry): string {
  return `\n### ${code}\n\n**${entry.status}** · ${entry.message.replaceAll(/\{(\w+)\}/g, "‹$1›")}\n\n${entry.hint.replaceAll(/<(\w+)>/g, "‹$1›")}\n`;
}

/** Generates the table in docs/compatibility.md from test results. */
import { canTry, LANGUAGES, suiteTitle, type Language } from "./languages.ts";

/** A test result as written by `npm test -- --results`. The name ends with the name of the conformance case. */
export type FinishedTest = { readonly kind: "pass" | "fail" | "skip"; readonly name: string };

/** A case belongs to the first row that lists a prefix of its name. An SDK must lack either all cases of a row or none. */
const ROWS: ReadonlyArray<readonly [feature: string, ...beginnings: string[]]> = [
  ["steps and their retries", "RunRetry.", "RunFlush."],
  ["state of objects", "State."],
  ["workflows and their promises", "WorkflowAPI."],
  [
    "calls and sends: in order, delayed, with idempotency keys",
    "ServiceToServiceCommunication.",
    "CallOrdering.",
  ],
  ["sends under a scope and a limit key", "ServiceToServiceScopeConcurrency."],
  ["sleeps", "Sleep."],
  ["awakeables, also with a timeout", "AwakeableIngressEndpointTest.", "Combinators.awakeable"],
  ["steps and awakeables awaited together", "Combinators.firstSuccessfulCompletedAwakeable"],
  ["signals, also several at once", "Signals.", "Combinators.signal"],
  ["steps and signals awaited together", "Combinators.mixed"],
  ["metadata of failures", "UserErrors.withMetadata"],
  ["terminal and retried failures", "UserErrors."],
  ["a replay that differs from the journal fails", "NonDeterminismErrors"],
  ["cancel and kill, with callees", "Cancellation.", "KillInvocation."],
  ["headers, raw bytes, OpenAPI of a service", "Ingress.", "OpenAPITest."],
  ["signed requests", "ProxyRequestSigning."],
  ["`kill -9` of handlers and of the server", "Kills."],
];

export function compatibilityTable(tests: readonly FinishedTest[], now: Date): string {
  const lines = [
    ["", ...LANGUAGES.map(({ name }) => name)],
    ["---", ...LANGUAGES.map(() => "---")],
    ...ROWS.map((row) => [row[0], ...LANGUAGES.map((language) => cellOf(row, language, tests))]),
  ].map((cells) => `| ${cells.join(" | ")} |`);
  const sdks = LANGUAGES.map(({ name, sdk }) => `- ${name}: \`${sdk}\``);
  const date = now.toISOString().slice(0, "2026-01-01".length);
  return [...lines, "", `Run on ${date}, with:`, "", ...sdks].join("\n");
}

export function rowOf(caseName: string): (typeof ROWS)[number] | undefined {
  return ROWS.find(([, ...beginnings]) => beginnings.some((beginning) => caseName.startsWith(beginning)));
}

function cellOf(row: (typeof ROWS)[number], language: Language, tests: readonly FinishedTest[]): string {
  const [, ...beginnings] = row;
  if (!beginnings.some((beginning) => canTry(language, beginning))) return "not in the SDK";
  const kinds = tests
    .filter(
      ({ name }) => name.startsWith(suiteTitle(language)) && rowOf(name.split(" › ").at(-1) ?? "") === row,
    )
    .map(({ kind }) => kind);
  if (kinds.includes("fail")) return "**fails**";
  return kinds.includes("pass") ? "yes" : "not tried";
}

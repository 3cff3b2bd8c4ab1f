/** Generates the table in docs/reference/restate-sdks.md from test results. */
import { canTry, LANGUAGES, suiteTitle, type Language } from "./languages.ts";

/** A test result as written by `npm test -- --results`. The name ends with the name of the conformance case. */
export type FinishedTest = { readonly kind: "pass" | "fail" | "skip"; readonly name: string };

/** A case belongs to the first row that lists a prefix of its name. An SDK must lack either all cases of a row or none. */
const ROWS: ReadonlyArray<readonly [feature: string, ...beginnings: string[]]> = [
  ["Steps and step retries", "RunRetry.", "RunFlush."],
  ["Object state", "State."],
  ["Workflows and durable promises", "WorkflowAPI."],
  [
    "Calls and sends: ordering, delays and idempotency keys",
    "ServiceToServiceCommunication.",
    "CallOrdering.",
  ],
  ["Sends with a scope and a limit key", "ServiceToServiceScopeConcurrency."],
  ["Sleeps", "Sleep."],
  ["Awakeables, with and without a timeout", "AwakeableIngressEndpointTest.", "Combinators.awakeable"],
  ["Steps and awakeables awaited together", "Combinators.firstSuccessfulCompletedAwakeable"],
  ["Signals, including concurrent signals", "Signals.", "Combinators.signal"],
  ["Steps and signals awaited together", "Combinators.mixed"],
  ["Failure metadata", "UserErrors.withMetadata"],
  ["Terminal and retryable errors", "UserErrors."],
  ["Detection of nondeterministic replay", "NonDeterminismErrors"],
  ["Cancel and kill, including propagation to callees", "Cancellation.", "KillInvocation."],
  ["Headers, raw bytes and OpenAPI documents", "Ingress.", "OpenAPITest."],
  ["Signed requests", "ProxyRequestSigning."],
  ["Recovery after `kill -9` of the handlers or the server", "Kills."],
];

export function compatibilityTable(tests: readonly FinishedTest[], now: Date): string {
  const lines = [
    ["Feature", ...LANGUAGES.map(({ name }) => name)],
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

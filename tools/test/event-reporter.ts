// A node:test reporter that writes one JSON line per finished test, for test-process.ts to read.

import { inspect } from "node:util";

/** One finished test or suite. */
export interface FinishedTest {
  readonly kind: "pass" | "fail" | "skip";
  readonly name: string;
  readonly file: string;
  readonly ms: number;
  /** The failure message, including the stack trace. */
  readonly error: string | undefined;
  /** The reason why the test or suite was skipped. The tests of a skipped suite are never declared, so they are not counted. */
  readonly skipReason?: string;
}

/** A message from node:test that belongs to no test, such as an error thrown after its test had ended. */
export interface TestDiagnostic {
  readonly kind: "diagnostic";
  readonly message: string;
}

export type TestLine = FinishedTest | TestDiagnostic;

interface TestEvent {
  readonly type: string;
  readonly data: {
    readonly name?: string;
    readonly file?: string;
    readonly message?: string;
    readonly nesting?: number;
    readonly skip?: string | boolean;
    readonly todo?: string | boolean;
    readonly details?: {
      readonly type?: string;
      readonly error?: unknown;
      readonly duration_ms?: number;
    };
  };
}

/** The last line of a complete report. It is missing if a test ended the process before the remaining tests ran. */
export const END_LINE = "end\n";

const COUNTER = /^(tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

// Node loads a reporter by its default export.
// oxlint-disable-next-line import/no-default-export
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  yield* reportEvents(events);
  yield END_LINE;
}

export async function* reportEvents(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const ancestors: string[] = [];
  for await (const event of events) {
    const { data } = event;
    if (event.type === "test:start") ancestors.splice(data.nesting ?? 0, Infinity, data.name ?? "");
    const line = toLine(event, ancestors.slice(0, data.nesting ?? 0));
    if (line !== undefined) yield `${JSON.stringify(line)}\n`;
  }
}

function toLine({ type, data }: TestEvent, ancestors: readonly string[]): TestLine | undefined {
  const message = data.message ?? "";
  if (type === "test:diagnostic") return COUNTER.test(message) ? undefined : { kind: "diagnostic", message };
  if (type !== "test:pass" && type !== "test:fail") return undefined;

  const failure = type === "test:fail" ? asFailure(data.details?.error) : undefined;
  // Ignore a parent that failed only because of a child, which would count the same failure twice.
  if (failure?.type === "subtestsFailed") return undefined;
  const isSuite = data.details?.type === "suite";
  if (failure === undefined && isSuite && !isMarked(data.skip)) return undefined;

  const skipped = isMarked(data.skip) || isMarked(data.todo);
  return {
    kind: skipped ? "skip" : failure === undefined ? "pass" : "fail",
    name: [...ancestors, data.name ?? ""].join(" › "),
    file: data.file ?? "",
    ms: Math.round(data.details?.duration_ms ?? 0),
    error: skipped ? undefined : failure?.text,
    ...(skipped ? { skipReason: typeof data.skip === "string" ? data.skip : "skipped" } : {}),
  };
}

/** `skip` and `todo` hold a reason, `true`, or an empty string if the option was given without either. */
function isMarked(option: string | boolean | undefined): boolean {
  return option !== undefined && option !== false;
}

/** Unwraps a failure. node:test wraps the error that a test threw in its own error. */
function asFailure(error: unknown): { type: string; text: string } {
  const wrapper: { failureType?: unknown; cause?: unknown } =
    typeof error === "object" && error !== null ? error : {};
  const type = typeof wrapper.failureType === "string" ? wrapper.failureType : "";
  const cause = wrapper.cause ?? error;
  return { type, text: typeof cause === "string" ? cause : inspect(cause, { depth: 8 }) };
}

/** Stores the marks of expected failures, and matches failures against them. Each mark is a document of partition 0. */

import {
  type DocumentChange,
  findCurrentFailure,
  hashText,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import { type ExpectedFailure, type FailureKind, HoldfastError } from "@holdfast/protocol";

import { DocumentCodec, shape } from "../../../base/index.ts";
import { callPartition, type EngineAccess, listDocuments, type Rpc } from "../../../runtime/index.ts";

export const EXPECTED_FAILURES_MAX = 1_000;
const KEY_PREFIX = "expected-failures/";

const { object, optional, string } = shape;
const CODEC = new DocumentCodec<ExpectedFailure>({
  name: "expected failure",
  shape: object<ExpectedFailure>({
    id: string,
    service: string,
    handler: string,
    step: optional(string),
    code: string,
    markedAt: string,
    markedBy: optional(string),
  }),
});

/** Call this in partition 0. An unreadable mark is omitted, so its failures send an alert. */
export function listExpectedFailures(tables: Tables): ExpectedFailure[] {
  return listDocuments(tables, KEY_PREFIX, Infinity).flatMap(({ key, text }) => {
    const mark = CODEC.tryRead(key, text);
    return mark instanceof HoldfastError ? [] : [mark];
  });
}

export const EXPECTED_FAILURES_RPC: Rpc<undefined, readonly ExpectedFailure[]> = {
  name: "admin.expected-failures",
  run: ({ tables }) => listExpectedFailures(tables),
};

/** Reads the current marks from any partition, and returns a function that tests a failure against them. See `failureKindOf`. */
export async function readExpectedFailures(engine: EngineAccess): Promise<(kind: FailureKind) => boolean> {
  const marked = new Set((await callPartition(engine, 0, EXPECTED_FAILURES_RPC, undefined)).map(identityOf));
  return (kind) => marked.has(identityOf(kind));
}

/** Returns undefined unless the invocation has failed permanently. The step is known only while the journal is retained. */
export function failureKindOf(tables: Tables, row: Readonly<Invocation>): FailureKind | undefined {
  if (row.result?.kind !== "failure") return undefined;
  const { code: status, metadata } = row.result.failure;
  const where = findCurrentFailure(row, () => tables.journalFromEnd(row))?.where ?? "";
  return {
    service: row.target.service,
    handler: row.target.handler,
    ...(where !== "" && { step: where.replace(/^step /, "") }),
    code: metadata?.findLast(([name]) => name === "holdfast.code")?.[1] ?? String(status),
  };
}

export function expectedFailureId(kind: FailureKind): string {
  return `exp_${hashText(identityOf(kind)).toString(36)}`;
}

/** Returns the change that stores a mark, or removes it if `mark` is undefined. */
export function expectedFailureChange(id: string, mark: ExpectedFailure | undefined): DocumentChange {
  return { key: KEY_PREFIX + id, text: mark && CODEC.write(mark) };
}

function identityOf({ service, handler, step, code }: FailureKind): string {
  return JSON.stringify([service, handler, step, code]);
}

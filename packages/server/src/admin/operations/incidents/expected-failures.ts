/** Stores the marks of expected failures, and matches failures against them. Each mark is a document of partition 0. */

import { type DocumentChange, hashText, type Tables } from "@holdfast/engine";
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

/** Reads the current marks from any partition, and returns a function that tests a failure against them. See `FailureSummary`. */
export async function readExpectedFailures(engine: EngineAccess): Promise<(kind: FailureKind) => boolean> {
  const marked = new Set((await callPartition(engine, 0, EXPECTED_FAILURES_RPC, undefined)).map(identityOf));
  return (kind) => marked.has(identityOf(kind));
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

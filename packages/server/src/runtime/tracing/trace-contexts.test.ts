/** Tests which trace a callee belongs to, and how often journals are read to find it. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Invocation, JournalEntry } from "@holdfast/engine";
import { encodeMessage, MessageType } from "@holdfast/protocol";

import { TraceContexts } from "./trace-contexts.ts";

const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

type Row = Pick<Readonly<Invocation>, "id" | "source"> & { readonly input: JournalEntry };

function rowOf(id: string, source: Row["source"], trace = ""): Row {
  const headers = trace === "" ? [] : [["traceparent", trace] as const];
  const body = encodeMessage({ type: MessageType.Input, headers, value: new Uint8Array(0) });
  return {
    id,
    source,
    input: { type: MessageType.Input, body, at: 0, attempt: 0, deployment: "", cause: "" },
  };
}

const calledBy = (id: string): Row["source"] => ({ kind: "invocation", id });

/** Returns a `TraceContexts` over these rows, and the ids of the rows whose journals it has read. */
function contextsOf(...rows: readonly Row[]) {
  const reads: string[] = [];
  const byId = new Map(rows.map((row) => [row.id, row]));
  const contexts = new TraceContexts<Row>({
    invocations: byId,
    journal: (row) => {
      reads.push(row.id);
      return [row.input];
    },
  });
  return { contexts, reads };
}

const REQUEST: Row["source"] = { kind: "ingress", id: "" };

describe("the trace of a callee", () => {
  for (const [what, trace, expected] of [
    ["with a context", traceparent, { traceparent }],
    ["without any", "", {}],
  ] as const) {
    it(`is looked up only once in the journals of callers ${what}, however many callees they have`, () => {
      const top = rowOf("top", REQUEST, trace);
      const middle = rowOf("middle", calledBy("top"));
      const { contexts, reads } = contextsOf(top, middle);
      for (let callee = 0; callee < 1000; callee++) {
        const row = rowOf(`callee ${callee}`, calledBy("middle"));
        assert.deepEqual(contexts.of(row, row.input), expected);
      }
      const sibling = rowOf("sibling", calledBy("top"));
      assert.deepEqual(contexts.of(sibling, sibling.input), expected);
      assert.deepEqual(reads, ["middle", "top"]);
    });
  }

  it("is not searched beyond a caller that is no longer stored", () => {
    const { contexts, reads } = contextsOf(rowOf("middle", calledBy("gone")));
    const row = rowOf("callee", calledBy("middle"));
    assert.deepEqual(contexts.of(row, row.input), {});
    assert.deepEqual(reads, ["middle"]);
  });
});

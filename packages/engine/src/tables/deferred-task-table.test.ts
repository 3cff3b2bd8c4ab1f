import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { MemoryRows } from "../testing/memory-rows.ts";
import { DeferredTaskTable } from "./deferred-task-table.ts";

/** Subjects with the same ending share a bucket of the index. */
const SUBJECTS = ["a", "b", "first-000001", "second-000001", "third-000001"];

const step = fc.record({
  kind: fc.constantFrom("add", "add", "pop", "pop", "withdraw", "withdraw-all", "reload"),
  subjects: fc.array(fc.constantFrom(...SUBJECTS), { minLength: 1, maxLength: 6 }),
  pick: fc.nat(),
});

test("the index lists exactly the tasks in the pages, in order, after any sequence of changes", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
      const rows = new MemoryRows();
      let table = new DeferredTaskTable(rows);
      for (const [seq, { kind, subjects, pick }] of steps.entries()) {
        const keys = Array.from(table.all(), ([key]) => key);
        const pending = table.of(subjects[0]);
        if (kind === "add") {
          const tasks = subjects.map((subject, number) => ({ kind: "leave", subject, source: "s", number }));
          table.add(seq, { below: "", tasks });
        } else if (kind === "pop" && keys.length > 0) table.pop(keys[pick % keys.length]);
        else if (kind === "withdraw" && pending.length > 0) table.withdraw(pending[pick % pending.length]);
        else if (kind === "withdraw-all") table.withdrawAll(subjects[0]);
        else if (kind === "reload") {
          table.pages.freeze();
          table.pages.encodeFrozen({ rows: Infinity, bytes: Infinity });
          rows.commit(table.pages.frozenWrites());
          table = new DeferredTaskTable(rows);
        }
        for (const subject of SUBJECTS) {
          const expected = [...table.all()].flatMap(([key, page]) =>
            page.tasks.flatMap((task, position) =>
              task?.subject === subject ? [{ task, page, key, position }] : [],
            ),
          );
          assert.deepEqual(table.of(subject), expected);
        }
      }
    }),
    { seed: 42 },
  );
});

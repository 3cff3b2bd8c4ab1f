import assert from "node:assert/strict";
import { it } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { verifyTables } from "../check/check-tables.ts";
import { streamKey } from "../tables/stream-list-tables.ts";
import { fillOutbox } from "../testing/full-outbox.ts";
import { bytesOf, object } from "../testing/manifest-builders.ts";
import { Partitions } from "../testing/partitions.ts";

/** Returns a stream in partition 2, and a running writer in the given partition. */
function prepare(partition: number) {
  const all = new Partitions(3, [object("cart", ["add"])]);
  const name = all.keyIn(2, "log");
  const id = all.invoke(`cart/${all.keyIn(partition)}/add`);
  const write = (step: number, ...items: string[]) => {
    const fields = { key: name, scope: "", items: items.map(bytesOf), retentionMs: 60_000, bytesMax: 0 };
    const kind =
      step === 0 ? { type: MessageType.WriteStream } : { type: MessageType.StepOutput, completionId: step };
    all.attempt(id).send({ ...kind, ...fields });
  };
  const stream = () => all.at(2).tables.sequences.streams.get(streamKey({ name }));
  const entries = () =>
    all
      .at(2)
      .tables.sequences.read(stream(), 0, stream().next)
      .map(({ kind, tag, value }) => `${kind} ${tag} ${Buffer.from(value).toString()}`.trim());
  return { all, id, write, stream, entries };
}

for (const partition of [1, 2])
  it(`closes every execution of a ${partition === 2 ? "local" : "remote"} writer, and ends its stream`, () => {
    const { all, id, write, stream, entries } = prepare(partition);
    const attempt = all.attempt(id);
    write(0, "a");
    const [first, second, third] = ["first", "second", "third"].map((name) => attempt.run(name));
    write(first, "bb", "c");
    write(second, "d");
    attempt.stepFailed(first, 1, 0);
    all.recover();
    all.settle();
    write(first, "e");
    attempt.propose(first, "1");
    write(third, "f");
    all.settle();
    all.recover();
    for (const world of all.worlds) assert.deepEqual(verifyTables(world.tables).problems, []);
    all.ownerOf(id).must({ kind: "kill", id });
    all.settle();
    assert.equal(
      entries().join(", "),
      "item 0 a, item 2 bb, item 2 c, item 4 d, withdrawn 2, item 6 e, recorded 6, item 8 f, withdrawn 4, withdrawn 8, cancelled 0",
    );
    const [{ createdAt, request }] = all.row(id).extras.streams;
    assert.deepEqual([createdAt, request], [stream().createdAt, undefined]);
    all.at(2).advance(61_000);
    assert.equal(stream(), undefined);
  });

it("sends no message for a step that has not written", () => {
  const { all, id, write } = prepare(1);
  write(0, "a");
  all.settle();
  all.attempt(id).propose(all.attempt(id).run("silent"), "1");
  assert.equal(all.undelivered, 0);
});

it("fails the attempt of a writer whose outbox is full, and still withdraws its output", () => {
  const { all, id, write, entries } = prepare(1);
  const step = all.attempt(id).run("talk");
  write(step, "a");
  fillOutbox(all.at(1), 2);
  write(step, "b");
  all.settle();
  assert.deepEqual([all.row(id).lastFailure.code, entries()], ["overloaded", ["item 1 a", "withdrawn 1"]]);
});

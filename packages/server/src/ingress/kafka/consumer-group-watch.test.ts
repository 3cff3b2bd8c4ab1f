import assert from "node:assert/strict";
import { it } from "node:test";

import { ConsumerGroupWatch } from "./consumer-group-watch.ts";

it("reports only repeated overwrites by another reader, and only while they continue", () => {
  const watch = new ConsumerGroupWatch();
  const see = (metadata: string | null, now: number, commits = true) => {
    watch.check([{ offset: 1n, metadata }], now);
    if (commits) watch.recordCommit();
    return watch.otherSubscription(now);
  };
  const [own, other] = [`holdfast/sub_1/0/${watch.readerId}`, "holdfast/sub_2/0"];
  assert.equal(see(other, 0), undefined, "The commit of a predecessor");
  for (const metadata of [own, own, null, null]) assert.equal(see(metadata, 0), undefined);
  assert.equal(see(other, 0, false), undefined, "One late commit");
  assert.equal(see(other, 1_000), undefined, "The same commit, after a failed commit of this reader");
  assert.equal(see(other, 2_000), "sub_2");
  assert.equal(see(own, 61_000), "sub_2");
  assert.equal(see(own, 62_000), undefined);
});

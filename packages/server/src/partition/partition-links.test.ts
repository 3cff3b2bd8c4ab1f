import assert from "node:assert/strict";
import { it } from "node:test";

import { sentAtOf } from "@holdfast/engine";

import { service } from "../../../engine/src/testing/handlers.ts";
import { Partitions } from "../../../engine/src/testing/partitions.ts";
import { VirtualClock } from "../base/virtual-clock.ts";
import { PartitionLinks } from "./partition-links.ts";

it("retries the removal of acknowledged messages if its record is rejected after waiting for the store", () => {
  const sender = new Partitions(2, [service("shop", ["buy"])]).at(0);
  sender.register([service("mail", ["send"])], { id: "mailer" });
  const { tables } = sender;
  const clock = new VirtualClock(0);
  let rejections = 1;
  const links = new PartitionLinks({
    tables,
    clock,
    submit: (record, done) =>
      done(rejections-- > 0 ? { ok: false, code: "overloaded", message: "" } : sender.apply(record).outcome),
    whenDurable: (tell) => tell(),
    reservedIdFor: () => undefined,
  });
  const received = tables.partitions.link(1).tail - 1;
  const sentAt = sentAtOf(tables.partitions.message(1, received));
  links.openOutgoing(1, { send() {}, close() {} }).receive({ received, sentAt });
  while (clock.step(10_000));
  assert.equal(tables.partitions.link(1).head, received + 1);
});

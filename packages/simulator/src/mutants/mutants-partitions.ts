/** Seeded bugs in the outboxes, the links, the calls between partitions, and growth. */

import type { Mutant } from "./mutant.ts";

const LINKS = "packages/server/src/partition/partition-links.ts";

export const PARTITION_MUTANTS: readonly Mutant[] = [
  {
    name: "messages-sent-before-durable",
    theme: "partitions",
    breaks: "A partition sends messages whose record a crash can still undo.",
    file: LINKS,
    find: "this.#durableTail = tail;\n    if (!isDeferrable)",
    replace:
      "this.#durableTail = Math.max(tail, this.#deps.tables.partitions.link(this.#to).tail);\n    if (!isDeferrable)",
  },
  {
    name: "messages-acknowledged-before-durable",
    theme: "partitions",
    breaks: "A partition acknowledges messages that it has applied but that are not durable yet.",
    file: LINKS,
    find: "this.#channel.send(this.#progress);",
    replace:
      "const link = this.#deps.tables.partitions.link(this.#from);\nthis.#channel.send({ received: link.received, sentAt: link.receivedSentAt });",
  },
  {
    name: "messages-removed-before-acknowledged",
    theme: "partitions",
    breaks: "A partition removes messages as soon as it has sent them.",
    file: LINKS,
    find: "return Math.min(this.#acknowledged, ",
    replace: "return Math.min(Math.max(this.#acknowledged, this.#next - 1), ",
  },
  {
    name: "messages-resumed-after-the-last-sent",
    theme: "partitions",
    breaks: "A new connection skips the messages that the previous connection lost.",
    file: LINKS,
    find: "    this.#next = 0;\n",
    replace: "",
  },
  {
    name: "messages-applied-twice",
    theme: "partitions",
    breaks: "A late batch from a broken connection takes effect again.",
    file: "packages/engine/src/records/receive.ts",
    find: "if (first + index <= received) continue;",
    replace: "",
  },
  {
    name: "remote-result-of-an-earlier-caller",
    theme: "partitions",
    breaks: "An invocation gets the result that was meant for a previous invocation with its ID.",
    file: "packages/engine/src/rules/remote-tasks.ts",
    find: "operation === undefined || isUnconfirmed(operation) ?",
    replace: "operation === undefined ?",
  },
  {
    name: "remote-reply-of-an-earlier-caller",
    theme: "partitions",
    breaks: "An invocation gets the reply that was meant for a previous invocation with its ID.",
    file: "packages/engine/src/records/attempt-messages/remote.ts",
    find: "?.open.get(completionId)?.timer === request;",
    replace: '?.open.has(completionId) === true && request !== "";',
  },
  {
    name: "remote-stop-not-forwarded",
    theme: "partitions",
    breaks: "A cancellation or kill does not leave its partition.",
    file: "packages/engine/src/rules/run-tasks.ts",
    find: '(isStop(task) || task.kind === "leave") && forwardTask',
    replace: 'task.kind === "leave" && forwardTask',
  },
  {
    name: "growth-skips-the-log",
    theme: "growth",
    breaks: "A growth copies the checkpoint without the records after it.",
    file: "packages/storage/src/store/grow-stores.ts",
    find: "for await (const record of records) partition.apply(record);",
    replace: "",
  },
  {
    name: "growth-drops-the-outboxes",
    theme: "growth",
    breaks: "A growth discards the messages that their receivers have not applied.",
    file: "packages/engine/src/growth/settle.ts",
    find: 'if (must(partitions[to], "partition").receive(from, sender, to)) isBusy = true;',
    replace: "continue;",
  },
  {
    name: "growth-leaves-objects-behind",
    theme: "growth",
    breaks: "An object stays in its old partition, although its key now selects another one.",
    file: "packages/engine/src/growth/split.ts",
    find: 'return partitionOfPlace(layout, placeOf(layout, splitObjectKey(key)) ?? "");',
    replace: "return this.#old.partition;",
  },
  {
    name: "growth-forgets-running-invocations",
    theme: "growth",
    breaks: "An invocation that was running never gets another attempt after a growth.",
    file: "packages/engine/src/growth/grow.ts",
    find: "change(tables, (fold) => startAttempt(fold, tables.invocations.edit(id)));",
    replace: "",
  },
];

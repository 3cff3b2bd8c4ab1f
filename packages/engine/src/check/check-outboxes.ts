/** Checks that each outbox has the messages that its link lists. */
import { outboxMessageKey } from "../tables/partition-tables.ts";
import type { Tables } from "../tables/tables.ts";

export function checkOutboxes(
  { partitions }: Tables,
  report: (subject: string, problem: string) => void,
): void {
  for (const to of partitions.others) {
    const subject = `the outbox for partition ${to}`;
    const link = partitions.link(to);
    let bytes = 0;
    for (let number = link.head; number < link.tail; number++) {
      const message = partitions.messages.get(outboxMessageKey(to, number));
      if (message === undefined) report(subject, `lacks message ${number}`);
      bytes += message?.length ?? 0;
    }
    if (bytes !== link.bytes) report(subject, `has ${bytes} bytes, expected ${link.bytes}`);
  }
}

import { PARTITION_OUTBOX_BYTES_MAX } from "../settings.ts";
import type { World } from "./test-world.ts";

/** Makes an outbox appear full to records, but not to the checks of the tables. The returned function undoes this. */
export function fillOutbox({ tables }: World, to: number): () => void {
  const { partitions } = tables;
  const [begin, end] = [tables.begin.bind(tables), tables.end.bind(tables)];
  const link = partitions.link.bind(partitions);
  tables.begin = () => {
    begin();
    partitions.link = (each) =>
      each === to ? { ...link(each), bytes: PARTITION_OUTBOX_BYTES_MAX } : link(each);
  };
  tables.end = () => {
    partitions.link = link;
    end();
  };
  return () => void (tables.begin = begin);
}

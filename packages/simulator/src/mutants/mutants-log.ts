/** Seeded bugs in the log and checkpoints. */

import type { Mutant } from "./mutant.ts";

const LOG = "packages/storage/src/log/";
const WRITER = `${LOG}log-writer.ts`;
const OPEN = `${LOG}open-log-directory.ts`;
const RECOVER = `${LOG}recover.ts`;
const CHECKPOINTER = "packages/server/src/runtime/processor/checkpointer.ts";
const TABLE = "packages/engine/src/tables/table.ts";
const INVOCATION_TABLE = "packages/engine/src/tables/invocation-table.ts";

const SYNC_OF_APPEND = `this.#run("sync", () => active.file.datasync());
    active.offset += length;`;
const COMMIT = "if (!(await this.#commit(this.#writes(position), position, format))) return false;";

export const logMutants: readonly Mutant[] = [
  {
    name: "ack-before-durable",
    breaks: "An append is acknowledged when it is written, and synced only with the next one.",
    file: WRITER,
    find: SYNC_OF_APPEND,
    replace: "active.offset += length;",
  },
  {
    name: "failed-sync-repeated",
    breaks: "A failed sync is retried, and counts as successful if the retry succeeds.",
    file: WRITER,
    find: SYNC_OF_APPEND,
    replace: `try { active.file.datasync(); } catch { this.#run("sync", () => active.file.datasync()); }
    active.offset += length;`,
  },
  {
    name: "segment-name-not-durable",
    breaks: "A new segment is written to before its name is durable.",
    file: WRITER,
    find: 'this.#run("roll", () => disk.syncDirectory(directory));',
    replace: "",
  },
  {
    name: "opening-name-not-durable",
    breaks: "A reopened log is written to before the name of its new segment is durable.",
    file: OPEN,
    find: `disk.syncDirectory(directory);

  const active = {`,
    replace: "const active = {",
  },
  {
    name: "trim-one-position-too-far",
    breaks: "Trimming removes a segment with a batch that is newer than the checkpoint.",
    file: WRITER,
    find: "next.firstPosition > upTo + 1",
    replace: "next.firstPosition > upTo + 2",
  },
  {
    name: "reused-file-keeps-old-name",
    breaks: "The file of a trimmed segment is reused before its rename is durable.",
    file: WRITER,
    find: 'this.#run("trim", () => disk.syncDirectory(directory));',
    replace: "",
  },
  {
    name: "segment-header-not-durable",
    breaks:
      "A segment is renamed before its header is durable, so a reused file can keep the old segment's header.",
    file: `${LOG}spare-segment.ts`,
    find: `this.#file.datasync();

    // 3.`,
    replace: "// 3.",
  },
  {
    name: "epoch-not-raised",
    breaks: "A reopened log continues in the epoch of the previous process.",
    file: OPEN,
    find: "const epoch = recovery.epoch + 1;",
    replace: "const epoch = Math.max(1, recovery.epoch);",
  },
  {
    name: "unproven-batches-trusted",
    breaks: "Recovery assumes that every readable batch is durable, and does not rewrite it.",
    file: RECOVER,
    find: "const durable = Math.max(last.header.durable, last.scan.durable, minimumTail ?? 0);",
    replace: "const durable = tail;",
  },
  {
    name: "payload-checksum-ignored",
    breaks: "A frame with an intact header is accepted, even if its payload is damaged.",
    file: `${LOG}frame.ts`,
    find: 'if (crc32(bytes.subarray(offset, end)) !== checksum) return { kind: "torn" };',
    replace: "",
  },
  {
    name: "damage-taken-for-torn-tail",
    breaks:
      "An unreadable batch is treated as the end of the log, although a later frame proves that it was durable.",
    file: RECOVER,
    find: "if (laterFrame !== undefined && laterFrame.durable > lastPosition) {",
    replace: "if (laterFrame !== undefined && laterFrame.durable > lastPosition + 1_000) {",
  },
  {
    name: "trim-before-commit",
    breaks: "The log is trimmed up to a checkpoint that the store has not committed yet.",
    file: CHECKPOINTER,
    find: COMMIT,
    replace: `await this.#trim(position);
    ${COMMIT}`,
  },
  {
    name: "checkpoint-position-too-high",
    breaks: "A checkpoint claims to contain one batch more than it does.",
    file: CHECKPOINTER,
    find: COMMIT,
    replace: COMMIT.replace("position, format", "position + 1, format"),
  },
  {
    name: "checkpoint-before-durable",
    breaks: "The store commits a position that is not durable in the log yet.",
    file: CHECKPOINTER,
    find: "if (!(await whenDurable(position))) return false;",
    replace: "",
  },
  {
    name: "failed-commit-taken-for-done",
    breaks: "A failed commit is reported but not retried, and the log is trimmed anyway.",
    file: CHECKPOINTER,
    find: "this.#deps.onCommitFailed(error);",
    replace: "this.#deps.onCommitFailed(error);\n        return true;",
  },
  {
    name: "changed-row-let-go",
    breaks: "A row that changes during a checkpoint is evicted from memory with the unchanged rows.",
    file: TABLE,
    find: "if (slot.generation !== 0) continue;\n      if (slot.row !== undefined && isPinned",
    replace: "if (slot.row !== undefined && isPinned",
  },
  {
    name: "sealed-row-taken-from-checkpoint",
    breaks:
      "A sealed row that changes during a checkpoint is dropped from the blocks that are being written.",
    file: TABLE,
    find: "if (slot.generation === this.#generation) this.#writes.drop(slot.sealed);",
    replace: "this.#writesWith(slot).drop(slot.sealed);",
  },
  {
    name: "journal-entries-lost-at-checkpoint",
    breaks: "Journal entries that arrive during a checkpoint are dropped from memory with the older ones.",
    file: INVOCATION_TABLE,
    find: "row.tail.splice(0, row.storing);",
    replace: "row.tail = [];",
  },
  {
    name: "column-not-stored",
    breaks: "A column of the invocation's row is not read back from the checkpoint.",
    file: "packages/engine/src/codec/invocation-codec.ts",
    find: "lostAttempts: reader.uint(),",
    replace: "lostAttempts: reader.uint() * 0,",
  },
  {
    name: "result-left-out-of-the-journal",
    breaks: "A journal that shares its result with the invocation's row is read back without it.",
    file: "packages/engine/src/codec/journal-codec.ts",
    find: "offset), result.value,",
    replace: "offset), new Uint8Array(result.value.length),",
  },
];

/** Seeded bugs in the shared log and in failover. They are detected by seeds with several servers. */

import type { Mutant } from "./mutant.ts";

const LOG = "packages/storage/src/shared/shared-log.ts";
const MEMBER = "packages/server/src/cluster/member.ts";
const FITNESS = "packages/server/src/cluster/leader-eligibility.ts";
const CHECKPOINTS = "packages/server/src/cluster/checkpoint-catalog.ts";

export const clusterMutants: readonly Mutant[] = [
  {
    name: "leads-without-having-read",
    breaks:
      "A server that loses the race for leadership continues after the newest entry without reading the earlier ones.",
    file: LOG,
    find: `      if (outcome === "refused") await this.#requireTail();`,
    replace: `      if (outcome === "refused") {
        await this.#requireTail();
        const [newest] = await readVerifiedEntries(this.#store, (await this.#store.range()).last);
        if (newest !== undefined) this.#last = this.#end = toLogEnd(newest);
      }`,
  },
  {
    name: "retried-with-other-bytes",
    breaks: "A retried append does not send identical bytes.",
    file: LOG,
    find: "        outcome = await this.#store.put(append.position, append.bytes);",
    replace: `        const [entry] = await readVerifiedEntries(this.#store, append.position, undefined, [append]);
        const again = { ...entry, writer: "again 10.0.0.9:1" };
        outcome = await this.#store.put(append.position, encodeSharedLogEntry(again).bytes);`,
  },
  {
    name: "late-answer-believed",
    breaks: "A leader that was frozen acts on a late response, although another server has become leader.",
    file: LOG,
    find: `    if (outcome === "stored" && !isLate(LATE_MS)) return "ok";`,
    replace: `    if (outcome === "stored") return "ok";`,
  },
  {
    name: "unknown-taken-for-stored",
    breaks: "An append whose response was lost counts as stored.",
    file: LOG,
    find: `.catch(() => "unknown" as const);`,
    replace: `.catch(() => "stored" as const);`,
  },
  {
    name: "ended-session-believed",
    breaks: "An entry counts as stored although its session was terminated while it waited for the standby.",
    file: "packages/storage/src/testing/memory-entry-store.ts",
    find: "      if (memory.isStandbyAway) memory.doubtful = copy;",
    replace: `      if (memory.isStandbyAway) return ((memory.doubtful = copy), "stored");`,
  },
  {
    name: "successor-not-noticed",
    breaks: "A leader mistakes its successor's entries for its own.",
    file: LOG,
    find: `    const isLed = newest?.epoch === end.epoch && newest.kind !== "end";`,
    replace: "    const isLed = newest !== undefined;",
  },
  {
    name: "chain-not-verified",
    breaks: "An entry's link to the previous entry is not verified.",
    file: "packages/storage/src/shared/verified-read.ts",
    find: "    if (previous !== undefined && entry.previous !== previous)",
    replace: "    if (previous !== undefined && entry.previous === undefined)",
  },
  {
    name: "lost-end-not-noticed",
    breaks: "A server whose log has lost its newest entries waits for entries that never arrive.",
    file: LOG,
    find: "    if (last < this.tail()) throw divergedLogError(this.tail(), `it now ends at ${last}`);",
    replace: "    if (last < 0) throw divergedLogError(this.tail(), `it now ends at ${last}`);",
  },
  {
    name: "store-of-another-history",
    breaks: "A server resumes from its own checkpoint, although the log has a different history.",
    file: LOG,
    find: `    if ((entry?.previous ?? this.#end.mark) !== mark)
      throw divergedLogError(position, "its history does not match the checkpoint");
    this.#marks.set(position, mark);`,
    replace: "    this.#marks.set(position, entry?.previous ?? this.#end.mark);",
  },
  {
    name: "trimmed-beyond-checkpoints",
    breaks: "The log is trimmed up to the leader's local checkpoint, which no other server has.",
    file: LOG,
    find: "    const last = Math.min(upTo, this.#options.trimMax?.() ?? upTo, this.tail() - 1);",
    replace: "    const last = Math.min(upTo, this.tail() - 1);",
  },
  {
    name: "trimmed-behind-one-checkpoint",
    breaks:
      "The log is trimmed up to the newest checkpoint, so there is no fallback if that checkpoint is corrupt.",
    file: CHECKPOINTS,
    find: '    return this.#tracked.filter(({ status }) => status === "verified")[RETAINED - 1]?.position ?? 0;',
    replace: "    return this.newest;",
  },
  {
    name: "not-ready-from-the-tables",
    breaks:
      "A replaced leader reports that an outcome is not ready, although the new leader may have recorded it.",
    file: "packages/server/src/ingress/attach.ts",
    find: "  context.engine.whenLeading(() => reject(notReady), reject);",
    replace: "  reject(notReady);",
  },
  {
    name: "attempt-after-a-freeze",
    breaks: "A leader that was frozen and replaced starts attempts that were waiting for a free slot.",
    file: "packages/server/src/runtime/invoker/invoker.ts",
    find: "    if (this.#waiting.size > 0) this.#options.whenLeading(() => this.#startWaiting());",
    replace: "    this.#startWaiting();",
  },
  {
    name: "connected-after-a-freeze",
    breaks: "A leader that was frozen and replaced sends attempts that were waiting for a connection.",
    file: "packages/server/src/runtime/invoker/native-transport.ts",
    find: "    if (whenLeading === undefined || this.#pending.size === 0) this.#assignPending();",
    replace: "    if (this.#pending.size >= 0) this.#assignPending();",
  },
  {
    name: "leads-with-a-full-disk",
    breaks: "A leader whose disk is full keeps leadership, although another server could take over.",
    file: FITNESS,
    find: "    if ((freeBytes() ?? FREE_BYTES_MIN) < FREE_BYTES_MIN)",
    replace: "    if ((freeBytes() ?? FREE_BYTES_MIN) < 0)",
  },
  {
    name: "leads-slowly",
    breaks:
      "A leader that is stalled most of the time keeps leadership, although another server could take over.",
    file: FITNESS,
    find: "      if (this.#stoodMs === limitMs) this.#slowUntil = clock.elapsed() + SLOW_MS;",
    replace: "",
  },
  {
    name: "leads-with-another-secret",
    breaks: "A server joins the cluster although its id secret does not match the log's.",
    file: "packages/server/src/runtime/processor/id-secret.ts",
    find: "    if (stored === undefined || stored === this.#mark || stored === this.#formerMark) return;",
    replace: '    if (stored !== "") return;',
  },
  {
    name: "time-of-the-last-start",
    breaks: "A server that takes over uses its own clock, although the previous leader's clock was ahead.",
    file: "packages/server/src/runtime/processor/processor.ts",
    find: `    this.#batcher.skipTo(this.#options.log.tail());
    this.clock.startAt(this.tables.meta.now);`,
    replace: "    this.#batcher.skipTo(this.#options.log.tail());",
  },
  {
    name: "follows-another-history",
    breaks: "A replaced leader follows a log that is missing entries that it wrote.",
    file: MEMBER,
    find: '    if (known !== undefined) await log.continues(known.position, Buffer.from(known.mark, "latin1"));',
    replace: "",
  },
  {
    name: "newest-entries-not-applied",
    breaks: "A server becomes leader before it has applied the last entries that it read.",
    file: MEMBER,
    find: "          standby.follow(batch);",
    replace: "          if (index < APPLIED_PER_TICK) standby.follow(batch);",
  },
];

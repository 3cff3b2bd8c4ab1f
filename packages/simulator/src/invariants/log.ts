/**
 * Checks the invariants of the log and its checkpoints.
 *
 * - LOG-1: Once the log has accepted a batch, the batch is present after every restart.
 * - LOG-2: Log positions have no gaps after the checkpoint.
 * - LOG-3: A batch that was missing at startup never reappears after newer batches have been accepted.
 * - LOG-7: A checkpoint covers only durable records, and the log is never trimmed beyond the checkpoint.
 * - LOG-8: Reads return the data that was written.
 * - LOG-9: A server process that has been replaced by another process can neither write to the log nor send messages to
 *   handlers.
 * - LOG-11: Batches are appended in the order of their log positions. A retried append contains exactly the same batch as the
 *   first try.
 */

import { kindsOf, LogShadow } from "./log-shadow.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { EventOf, LoggedBatch, WorldEvent } from "./world-event.ts";

export class LogMonitor implements Monitor {
  readonly ids = ["LOG-1", "LOG-2", "LOG-3", "LOG-7", "LOG-8", "LOG-9", "LOG-11"];
  readonly shadow = new LogShadow();
  readonly #checker: Checker;
  /** The position that the newest checkpoint reflects, and the position up to which the log was trimmed. */
  #checkpointed = 0;
  #trimmed = 0;
  /** The newest incarnation that has appended anything. */
  #appending = 0;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** Checks the event against the prior state, and then records it. */
  observe(event: WorldEvent): void {
    switch (event.kind) {
      case "appended":
        this.#append(event);
        return;
      case "durable":
        this.#acknowledge(event);
        return;
      case "recovered":
        this.#recover(event);
        return;
      case "checkpointed":
        this.#checkpoint(event);
        return;
      case "trimmed":
        this.#trim(event);
        return;
      case "grown":
        this.shadow.replace(event.position);
        this.#checkpointed = event.position;
        this.#appending = 0;
        return;
      default:
    }
  }

  #append(event: EventOf<"appended">): void {
    const { life, position, epoch, hash, records } = event;
    const { shadow } = this;
    // A world's first incarnation may start without a recovery, because there is nothing to recover.
    if (shadow.life === 0) {
      shadow.life = life;
      shadow.epoch = epoch;
    }
    if (life !== shadow.life || epoch !== shadow.epoch) {
      this.#checker.breaks(
        "LOG-9",
        `incarnation ${life} appended position ${position} with epoch ${epoch} while incarnation ${shadow.life} was writing with epoch ${shadow.epoch}`,
      );
    }
    for (const { body } of records) {
      if (body.kind !== "engine-started") continue;
      this.#checker.holds(
        "LOG-9",
        body.epoch === epoch,
        () => `position ${position} starts epoch ${body.epoch} but was written with epoch ${epoch}`,
      );
    }
    const known = shadow.at(position);
    if (position <= shadow.tail && known?.life === life) {
      // The outcome of the first append is unknown, so a retry must contain exactly the same batch.
      this.#checker.holds(
        "LOG-11",
        known.hash === hash,
        () =>
          `position ${position} was appended as ${known.hash} (${kindsOf(known.records)}) with an unknown outcome, and then again as ${hash} (${kindsOf(records)})`,
      );
      return;
    }
    const isContiguous = position === shadow.tail + 1;
    const what = (): string =>
      `incarnation ${life} appended position ${position}, but the log ends at ${shadow.tail}`;
    // After recovery, every append with an unknown outcome is known to be either stored or lost. The first append of a new
    // incarnation must directly follow the last recovered batch.
    if (this.#appending !== life) this.#checker.holds("LOG-11", isContiguous, what);
    else if (!isContiguous) this.#checker.breaks("LOG-11", what());
    this.#appending = life;
    shadow.append(event);
  }

  #acknowledge({ life, position }: EventOf<"durable">): void {
    const { shadow } = this;
    if (life !== shadow.life) {
      this.#checker.breaks(
        "LOG-9",
        `the log acknowledged position ${position} from incarnation ${life} after incarnation ${shadow.life} started`,
      );
    }
    if (shadow.at(position) === undefined) {
      this.#checker.breaks("LOG-1", `the log acknowledged position ${position}, which was never appended`);
    }
    shadow.markDurable(position);
  }

  #recover(event: EventOf<"recovered">): void {
    const { shadow } = this;
    this.#checker.holds(
      "LOG-9",
      event.life > shadow.life && (event.epoch > shadow.epoch || shadow.life === 0),
      () =>
        `incarnation ${event.life} opened the log with epoch ${event.epoch}, but incarnation ${shadow.life} had epoch ${shadow.epoch}`,
    );
    this.#checkContiguous(event);
    for (const batch of event.batches) this.#checkFound(batch);
    this.#checkNothingLost(event);
    this.#checker.holds(
      "LOG-7",
      event.checkpointPosition >= Math.max(this.#checkpointed, this.#trimmed),
      () =>
        `recovery started from checkpoint ${event.checkpointPosition}, but the newest checkpoint is at ${this.#checkpointed} and the log is trimmed up to ${this.#trimmed}`,
    );
    this.#checkpointed = event.checkpointPosition;
    shadow.recover(event);
  }

  #checkContiguous({ batches, checkpointPosition, life }: EventOf<"recovered">): void {
    let last = Math.min(checkpointPosition, (batches[0]?.position ?? checkpointPosition + 1) - 1);
    this.#checker.holds(
      "LOG-2",
      batches.length === 0 || batches[0]?.position === last + 1,
      () =>
        `incarnation ${life} has a checkpoint at ${checkpointPosition}, but its log starts at ${batches[0]?.position}`,
    );
    for (const { position } of batches) {
      const before = last;
      this.#checker.holds(
        "LOG-2",
        position === before + 1,
        () => `incarnation ${life} found position ${position} directly after ${before}`,
      );
      last = position;
    }
  }

  /** A recovered batch must be the one that was last written at its position. */
  #checkFound({ position, hash, records }: LoggedBatch): void {
    const { shadow } = this;
    const known = shadow.at(position);
    const isKnown = known?.hash === hash;
    const lost = shadow.lostAt(position);
    const back = lost.find((each) => each.hash === hash);
    if (lost.length > 0) {
      this.#checker.holds(
        "LOG-3",
        isKnown || back === undefined || !shadow.hasAcknowledgedSince(back.missedBy),
        () =>
          `position ${position} (${kindsOf(records)}) reappeared, although incarnation ${back?.missedBy} did not find it and later writes were acknowledged`,
      );
    }
    this.#checker.holds(
      "LOG-8",
      isKnown || back !== undefined,
      () => `position ${position} was read as ${hash} (${kindsOf(records)}) but written as ${known?.hash}`,
    );
  }

  #checkNothingLost({ batches, checkpointPosition, life }: EventOf<"recovered">): void {
    const { shadow } = this;
    const found = new Set(batches.map(({ position }) => position));
    for (let position = checkpointPosition + 1; position <= shadow.tail; position++) {
      const batch = shadow.at(position);
      if (batch?.isDurable !== true) continue;
      this.#checker.holds(
        "LOG-1",
        found.has(position),
        () =>
          `position ${position} (${kindsOf(batch.records)}) was durable in incarnation ${batch.life}, but incarnation ${life} did not find it`,
      );
    }
  }

  #checkpoint({ position, life }: EventOf<"checkpointed">): void {
    this.#checker.holds(
      "LOG-7",
      position <= this.shadow.durableTo && position >= this.#checkpointed,
      () =>
        `incarnation ${life} created a checkpoint at position ${position}; the log is durable up to ${this.shadow.durableTo}, and the previous checkpoint is at ${this.#checkpointed}`,
    );
    this.#checkpointed = position;
  }

  #trim({ upTo, head, life }: EventOf<"trimmed">): void {
    this.#checker.holds(
      "LOG-7",
      upTo <= this.#checkpointed && head <= this.#checkpointed + 1,
      () =>
        `incarnation ${life} trimmed the log up to ${upTo} and the log now starts at ${head}, but the newest checkpoint is at ${this.#checkpointed}`,
    );
    this.#trimmed = Math.max(this.#trimmed, upTo);
  }
}

/**
 * Warns of missed events on a follower that has not called its `services` function. It cannot know whether it has the subscribers
 * that the leader lacks, so it reports the events that the log has recorded as missed.
 */

import type { Tables } from "@holdfast/engine";
import { HOUR } from "@holdfast/protocol";

const REPEAT_MS = HOUR;

export class MissedEventWarnings {
  /** The `Clock.elapsed` time of each warning that still applies. */
  #warnedAt = new Map<string, number>();

  /** Returns the warnings that are due. Each is repeated until its subscriber returns or is retired, or a missed event expires. */
  takeDue(tables: Tables, now: number): string[] {
    const previous = this.#warnedAt;
    const warnings = currentWarnings(tables);
    const isDue = (warning: string): boolean => now - (previous.get(warning) ?? -Infinity) >= REPEAT_MS;
    this.#warnedAt = new Map(warnings.map((each) => [each, isDue(each) ? now : (previous.get(each) ?? now)]));
    return warnings.filter(isDue);
  }
}

function currentWarnings(tables: Tables): string[] {
  return (tables.events.log.lostSubscriptions ?? [])
    .filter(({ missed, isCounting }) => missed > 0 && isCounting)
    .flatMap(({ name, subscribers }) =>
      subscribers
        .filter((subscriber) => tables.retirement(subscriber.split("/")[0] ?? "") === undefined)
        .map(
          (subscriber) =>
            `Events named "${name}" are skipping the subscriber ${subscriber}, because the leader lacks it. ` +
            "This replica does not take over, because its `services` function is called only on the leader. " +
            `Unless you meant to remove the subscriber, stop the replicas that lack it, and run: holdfast events redeliver ${name} ${subscriber} --missed`,
        ),
    );
}

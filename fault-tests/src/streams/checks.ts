/** Compares what readers, subscribers, waiters and lists hold with the ledger and the acknowledgements. */
import { isDeepStrictEqual } from "node:util";

import type { Violation } from "../workload/violation.ts";
import type { Conversation, Turn } from "./conversation.ts";
import {
  historyOf,
  labelsOf,
  LAST_LABEL,
  type Item,
  type LedgerLine,
  type Subscriber,
} from "./program-contract.ts";
import type { Reader } from "./reader.ts";

const SHOWN_MAX = 3;

/** Reports missing, repeated and unexpected entries, in any order. */
function compareEntries(who: string, actual: readonly string[], expected: readonly string[]): Violation[] {
  const [wanted, seen] = [new Set(expected), new Set<string>()];
  const repeated = actual.filter((entry) => seen.size === seen.add(entry).size);
  const findings = [
    ["lost", "lacks", expected.filter((entry) => !seen.has(entry))],
    ["duplicate", "repeats", repeated],
    ["wrong", "should not have", actual.filter((entry) => !wanted.has(entry))],
  ] as const;
  return findings
    .filter(([, , entries]) => entries.length > 0)
    .map(([kind, verb, entries]) => ({
      kind,
      text: `${who} ${verb} ${entries.length} entries, such as ${entries.slice(0, SHOWN_MAX).join(", ")}`,
    }));
}

function compareSequence(who: string, actual: readonly string[], expected: readonly string[]): Violation[] {
  const violations = compareEntries(who, actual, expected);
  const at = actual.findIndex((entry, index) => entry !== expected[index]);
  if (violations.length > 0 || at === -1) return violations;
  return [{ kind: "wrong", text: `${who} has ${actual[at]} at index ${at}, instead of ${expected[at]}` }];
}

function textOf({ turn, part, execution, index }: Item): string {
  return `${turn}/${part}/${execution}/${index}`;
}

/** The handler's result names the recorded executions, and the ledger has the items that they wrote. */
function outputOf({ name: turn, result }: Turn, written: ReadonlyMap<string, readonly Item[]>): Item[] {
  const ofSteps = result.executions.flatMap((execution) => {
    const items = written.get(execution);
    if (items === undefined) throw new Error(`${turn} returned the unknown execution ${execution}`);
    return items;
  });
  const ofHandler = (part: Item["part"]): Item => ({ turn, part, execution: "", index: 0 });
  return [ofHandler("open"), ...ofSteps, ofHandler("close")];
}

/** `turns` has the turns that the reader must see, with one list for each conversation. */
export function checkReader(
  reader: Reader,
  turns: ReadonlyArray<readonly Turn[]>,
  ledger: readonly LedgerLine[],
): Violation[] {
  const who = `the ${reader.options.kind} reader of ${reader.options.stream}`;
  const written = new Map(
    ledger.flatMap((line) => (line.kind === "wrote" ? [[line.execution, line.items]] : [])),
  );
  const outputs = turns.map((each) => each.flatMap((turn) => outputOf(turn, written)));
  const { kept } = reader;
  const violations = compareEntries(who, kept.map(textOf), outputs.flat().map(textOf));
  // Conversations interleave freely, and so do the two concurrent steps. Each step is ordered with all other parts.
  for (const output of violations.length > 0 ? [] : outputs) {
    for (const concurrent of ["left", "right"]) {
      const expected = output.filter(({ part }) => part !== concurrent).map(textOf);
      const selected = new Set(expected);
      violations.push(
        ...compareSequence(
          who,
          kept.map(textOf).filter((text) => selected.has(text)),
          expected,
        ),
      );
    }
  }
  const problems = [...reader.problems];
  if (reader.open.size > 0) problems.push(`has ${reader.open.size} executions that were never closed`);
  return [...violations, ...problems.map((text): Violation => ({ kind: "wrong", text: `${who} ${text}` }))];
}

/** All readers of a whole stream must keep its items in the same order. */
export function checkAgreement(readers: readonly Reader[]): Violation[] {
  const ofWholeStreams = readers.filter(({ options }) => options.invocationId === undefined);
  return [...Map.groupBy(ofWholeStreams, ({ options }) => options.stream)]
    .filter(([, same]) => same.some(({ kept }) => !isDeepStrictEqual(kept, same[0]?.kept)))
    .map(([stream]) => ({ kind: "wrong", text: `the readers of ${stream} keep different sequences` }));
}

/** Returns the labels that a subscriber has received for the events of a conversation, without those of replays. */
function receivedBy(subscriber: Subscriber, key: string, ledger: readonly LedgerLine[]): string[] {
  const deliveries = new Map<string, readonly string[]>();
  for (const line of ledger) {
    if (line.kind !== "received" || line.subscriber !== subscriber) continue;
    if (subscriber === "workflow" ? line.key.startsWith(`${key}-`) : line.key === key)
      deliveries.set(`${line.receipt} ${line.labels.join()}`, line.labels);
  }
  return [...deliveries.values()].flat();
}

export function checkEvents(
  { key, turns, sent, waiters }: Conversation,
  inbox: readonly string[],
  ledger: readonly LedgerLine[],
): Violation[] {
  const senders = [sent, turns.flatMap(({ name }) => labelsOf(name))];
  const all = [...senders.flat(), LAST_LABEL];
  const received = (subscriber: Subscriber): string[] => receivedBy(subscriber, key, ledger);
  // The two senders are concurrent, so the server chooses the order. Every ordered recipient must see that same order.
  const order = received("object");
  return [
    ...compareEntries(`the object ${key}`, order, all),
    ...senders.flatMap((labels) => {
      const selected = new Set([...labels, LAST_LABEL]);
      const ofSender = order.filter((label) => selected.has(label));
      return compareSequence(`the object ${key}, for one sender,`, ofSender, [...selected]);
    }),
    ...compareSequence(`the list of the object ${key}`, inbox, order),
    ...compareSequence(`the batch subscriber of ${key}`, received("batch"), order),
    ...waiters.flatMap((labels) => compareSequence(`a waiter for ${key}`, labels, order)),
    // The invocations of a service or of different workflows run concurrently, so they have no order.
    ...compareEntries(`the plain subscriber of ${key}`, received("plain"), all),
    ...compareEntries(`the workflow subscriber of ${key}`, received("workflow"), senders.flat()),
  ];
}

/** Each turn must have read exactly the messages of the earlier turns. */
export function checkHistory({ key, turns }: Conversation, history: readonly string[]): Violation[] {
  const expected = turns.flatMap(({ name }) => historyOf(name));
  return [
    ...compareSequence(`the history of ${key}`, history, expected),
    ...turns.flatMap(({ name, result }, index) =>
      compareSequence(`the history that ${name} read`, result.history, expected.slice(0, 2 * index)),
    ),
  ];
}

/** Returns true if every subscriber has received at least as many events as the conversation has sent. */
export function isDelivered({ key, turns, sent }: Conversation, ledger: readonly LedgerLine[]): boolean {
  const labels = sent.length + turns.flatMap(({ name }) => labelsOf(name)).length;
  const count = (subscriber: Subscriber): number => receivedBy(subscriber, key, ledger).length;
  // The last `tick` has no `opened`.
  return count("workflow") >= labels && Math.min(count("plain"), count("object"), count("batch")) > labels;
}

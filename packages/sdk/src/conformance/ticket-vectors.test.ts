import assert from "node:assert/strict";
import { test } from "node:test";

import {
  encodeValue,
  ErrorBehavior,
  MessageType,
  type JournalMessage,
  type SdkMessage,
} from "@holdfast/protocol";
import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { CANCEL, INPUT, startMessage } from "../testing/messages.ts";
import { CommitTicketTable, requireValidTicket } from "../transactions/commit-ticket-table.ts";
import type { DatabaseAdapter } from "../transactions/database.ts";
import { serveProgram } from "./testing/vector-programs.ts";

type Dialect = "postgres" | "mysql";
type Execution = {
  name: string;
  before: string | null;
  behavior?: "error" | "terminal";
  isUndo?: boolean;
  losesResponse?: boolean;
  calls: string[];
  outcome: string;
  after: string | null;
};

const vectors = readProtocolVectors("tickets") as {
  ticket: string;
  id: string;
  schema: string;
  tables: Record<Dialect, string>;
  validTickets: string[];
  invalidTickets: string[];
  statements: Array<{ name: string; dialect?: Dialect; sql: string }>;
  executions: Execution[];
};

const NO_ROW = "-";

/** A ticket table that accepts only the statements of the vectors. */
class VectorDatabase implements DatabaseAdapter<unknown> {
  readonly dialect: Dialect;
  readonly unexpected: string[] = [];
  /** Undefined until the table exists. */
  rows: Map<string, string | null> | undefined;
  losesResponse = false;

  constructor(dialect: Dialect) {
    this.dialect = dialect;
  }

  async transaction<Result>(work: (tx: unknown) => Promise<Result>): Promise<Result> {
    const before = new Map(this.rows);
    const result = await work({}).catch((error: unknown) => {
      this.rows = before;
      throw error;
    });
    if (this.losesResponse) throw new Error("connection lost");
    return result;
  }

  async query(sql: string, tx?: unknown): Promise<unknown[]> {
    const text = sql.replace(vectors.tables[this.dialect], "TICKETS").replace(/IN \(('[^']*')\)/, "= $1");
    if (!text.includes("TICKETS")) return [{ home: vectors.schema }];
    for (const { name, dialect = this.dialect, sql: template } of vectors.statements) {
      const pattern = template
        .replaceAll(/[().|]/g, "\\$&")
        .replace("{table}", "TICKETS")
        .replaceAll(/\{(\w+)\}/g, "(?<$1>[^' ]*)");
      const match = new RegExp(`^${pattern}$`).exec(text);
      if (match !== null && dialect === this.dialect && (name !== "read" || tx === undefined))
        return this.#apply(name, match.groups ?? {});
    }
    this.unexpected.push(sql);
    return [];
  }

  #apply(name: string, { id = "", old, new: next = "" }: Record<string, string>): unknown[] {
    if (name === "create") this.rows ??= new Map();
    const { rows } = this;
    if (rows === undefined) throw new Error("no such table");
    const state = rows.get(id);
    if (old !== undefined && state !== old) return [];
    if (name === "issue") rows.set(id, null);
    if (name === "store" || (name === "take" && state === null)) rows.set(id, next);
    if (name === "take" && state === undefined && this.dialect === "postgres") rows.set(id, NO_ROW);
    if (name === "delete" || (name === "close" && state === null)) rows.delete(id);
    return rows.has(id) ? [{ result: rows.get(id) }] : [];
  }
}

function journalWithTicket(isCancelled: boolean): JournalMessage[] {
  return [
    INPUT,
    { type: MessageType.Run, name: "transaction ticket: a", completionId: 1, cancellation: "strict" },
    {
      type: MessageType.RunCompletion,
      completionId: 1,
      result: { kind: "value", value: encodeValue(vectors.ticket) },
    },
    { type: MessageType.Run, name: "a", completionId: 2 },
    ...(isCancelled ? [CANCEL] : []),
  ];
}

/** Replays a journal that has the ticket, and returns the outcome of the transaction's step or of its undo. */
async function execute(database: VectorDatabase, vector: Execution, calls: string[]): Promise<string> {
  const { behavior = "ok", isUndo = false } = vector;
  const journal = journalWithTicket(isUndo);
  const { promise, resolve } = Promise.withResolvers<string>();
  const receive = (message: SdkMessage): void => {
    if (message.type === MessageType.Error)
      resolve(message.behavior === ErrorBehavior.Pause ? "pause" : "retry");
    if (message.type === MessageType.End) resolve("end");
    if (message.type !== MessageType.ProposeRunCompletion) return;
    const { completionId, result } = message;
    const isTicket = completionId % 2 === 1;
    if (isTicket) setImmediate(() => session.receive({ type: MessageType.RunAck, completionId }));
    else if (result.kind === "failure") resolve(`failure ${result.failure.code}`);
    else resolve(`value ${Buffer.from(result.value).toString()}`);
  };
  const program = [{ op: "transaction", name: "a", behavior, undo: behavior }];
  const start = startMessage({ service: "program", key: "k", knownEntries: journal.length });
  const endpoint = serveProgram(program, (call) => calls.push(call), database);
  const session = endpoint.open(start, { receive, closed: resolve });
  for (const entry of journal) session.receive(entry);
  return await promise;
}

test("recorded tickets are validated", () => {
  for (const ticket of vectors.validTickets) assert.equal(requireValidTicket(ticket), ticket);
  for (const ticket of vectors.invalidTickets) assert.throws(() => requireValidTicket(ticket), /UUID/);
});

test("an undo that loses every ticket pauses before it reuses a completion ID", async () => {
  const database = new VectorDatabase("postgres");
  const ids: number[] = [];
  const { promise, resolve } = Promise.withResolvers<string>();
  const receive = (message: SdkMessage): void => {
    if (message.type === MessageType.Run) ids.push(message.completionId);
    if (message.type === MessageType.Error)
      resolve(message.behavior === ErrorBehavior.Pause ? message.message : "retry");
    if (message.type !== MessageType.ProposeRunCompletion) return;
    database.rows?.clear();
    setImmediate(() => session.receive({ type: MessageType.RunAck, completionId: message.completionId }));
  };
  const program = [{ op: "transaction", name: "a", behavior: "ok", undo: "ok" }];
  const journal = journalWithTicket(true);
  const start = startMessage({ service: "program", key: "k", knownEntries: journal.length });
  const session = serveProgram(program, assert.fail, database).open(start, { receive, closed: resolve });
  for (const entry of journal) session.receive(entry);
  const outcome = await promise;
  assert.deepEqual(
    ids,
    Array.from({ length: 10 }, (_, index) => 1_000_000_021 + index),
  );
  assert.match(outcome, /"undo a" inserted 5 rows/);
});

for (const dialect of ["postgres", "mysql"] as const) {
  test(`${dialect}: the first ticket creates the table`, async () => {
    const database = new VectorDatabase(dialect);
    const tickets = CommitTicketTable.of(database);
    const ticket = requireValidTicket(await tickets.issue());
    assert.equal(ticket.slice(36), `@${vectors.schema}`);
    assert.deepEqual(database.rows, new Map([[ticket.slice(0, 36), null]]));
    await tickets.forget(ticket);
    assert.deepEqual([database.rows, database.unexpected], [new Map(), []]);
  });

  for (const vector of vectors.executions)
    test(`${dialect}: ${vector.name}`, async () => {
      const database = new VectorDatabase(dialect);
      database.rows = new Map(vector.before === NO_ROW ? [] : [[vectors.id, vector.before]]);
      database.losesResponse = vector.losesResponse === true;
      const calls: string[] = [];
      assert.equal(await execute(database, vector, calls), vector.outcome);
      assert.deepEqual([calls, database.unexpected], [vector.calls, []]);
      assert.equal(database.rows.get(vectors.id), vector.after === NO_ROW ? undefined : vector.after);
    });
}

import type {
  BulkProgress,
  BulkRequest,
  CountedBy,
  Duration,
  FailureReport,
  InvocationAction,
  InvocationActionRequest,
  InvocationActionResponse,
  InvocationCounts,
  InvocationDetail,
  InvocationFilter,
  JournalsOptions,
  InvocationSort,
  InvocationSummary,
  JournalEntryInfo,
  Page,
  SortDirection,
  Tags,
} from "@holdfast/protocol";
import { formatTagFilter } from "@holdfast/protocol";

import type { RequestOptions, Transport } from "../transport.ts";
import { itemsOf, type Listed } from "./listed.ts";

const POLL_MS_MIN = 50;
const POLL_MS_MAX = 1_000;

/** Filters and paging of a list of invocations. */
export interface ListOptions extends InvocationFilter {
  /** Default: "created". By "duration", only completed ones are listed. */
  readonly sort?: InvocationSort;
  /** Default: "desc" by time and duration, which begins with the newest or the longest, and "asc" by texts. */
  readonly order?: SortDirection;
  /** Number of items per page. */
  readonly limit?: number;
  /** `nextCursor` of the previous page. */
  readonly cursor?: string;
}

/** Which failures to group. */
export interface FailureOptions {
  readonly service?: string;
  readonly handler?: string;
  readonly tags?: Tags;
  readonly after?: Date;
  readonly until?: Date;
}

/** "a-name" as "aName". */
type MethodName<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<MethodName<Rest>>}`
  : Name;

/** Every action has a method. */
type ActionMethods = {
  [Action in InvocationAction as MethodName<Action>]: (
    id: string,
    options: never,
  ) => Promise<InvocationActionResponse>;
};

export class InvocationAdmin implements ActionMethods {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** One page of the matching invocations. */
  list(options: ListOptions = {}): Promise<Page<InvocationSummary>> {
    return this.#transport.json(["invocations"], { query: queryOf(options) });
  }

  /**
   * All matching invocations, fetched page by page.
   *
   * @example for await (const { id } of admin.invocations.each({ status: ["paused"] })) console.log(id);
   */
  async *each(filter: Omit<ListOptions, "cursor"> = {}): AsyncGenerator<InvocationSummary, void, undefined> {
    let cursor: string | undefined;
    do {
      const page: Page<InvocationSummary> = await this.list({
        ...filter,
        ...(cursor === undefined ? {} : { cursor }),
      });
      yield* page.items;
      cursor = page.nextCursor;
    } while (cursor !== undefined);
  }

  /**
   * How many invocations match, in groups.
   *
   * @example const { total, items } = await admin.invocations.count("service", { status: ["paused"] });
   * @example const { distinct } = await admin.invocations.count("tag:customer", { status: ["queued"] });
   */
  count(by: CountedBy = "status", filter: InvocationFilter = {}): Promise<InvocationCounts> {
    return this.#transport.json(["invocations", "count"], { query: { by, ...queryOf(filter) } });
  }

  /**
   * What goes wrong, in groups of one cause: of the last 24 hours, or of another time.
   *
   * @example const { items } = await admin.invocations.failures({ service: "payments" });
   */
  failures(options: FailureOptions = {}): Promise<FailureReport> {
    const { after, until, ...rest } = options;
    const query = { ...queryOf(rest), after: after?.toISOString(), until: until?.toISOString() };
    return this.#transport.json(["invocations", "failures"], { query });
  }

  /** Everything about an invocation, with its journal. */
  get(id: string): Promise<InvocationDetail> {
    return this.#transport.json(["invocations", id]);
  }

  /** One page of an invocation's journal, from entry `from` on. For journals that are too long for `get`. */
  journal(
    id: string,
    options: { readonly from?: number; readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<JournalEntryInfo>> {
    return this.#transport.json(["invocations", id, "journal"], { query: { ...options } });
  }

  /**
   * Reads the rest of a long journal, of which `get` has the beginning: all of it, or until there are `entriesMax`.
   *
   * @example const { journal } = await admin.invocations.withJournal(await admin.invocations.get(id));
   */
  async withJournal(
    detail: InvocationDetail,
    entriesMax = Number.POSITIVE_INFINITY,
  ): Promise<InvocationDetail> {
    const journal = [...detail.journal];
    const end = Math.min(detail.journalEntries, entriesMax);
    while (journal.length < end) {
      const { items } = await this.journal(detail.id, { from: journal.length });
      if (items.length === 0) break;
      journal.push(...items.slice(0, end - journal.length));
    }
    return { ...detail, journal };
  }

  /** The whole value of one entry of a journal as it is stored, or its whole failure as JSON. */
  async payload(id: string, index: number): Promise<Uint8Array> {
    const response = await this.#transport.send(["invocations", id, "journal", String(index)]);
    return new Uint8Array(await response.arrayBuffer());
  }

  /** Cancels an invocation: the next wait of its handler throws, so that it can clean up. */
  cancel(id: string): Promise<InvocationActionResponse> {
    return this.act(id, "cancel");
  }

  /** Ends an invocation at once. Its handler cannot clean up. */
  kill(id: string): Promise<InvocationActionResponse> {
    return this.act(id, "kill");
  }

  /** Pauses an invocation until it is resumed. */
  pause(id: string): Promise<InvocationActionResponse> {
    return this.act(id, "pause");
  }

  /** Resumes a paused invocation, on its own deployment or on another one. */
  resume(id: string, options: InvocationActionRequest<"resume"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "resume", options);
  }

  /**
   * Starts a new invocation with the same input or an edited one, optionally with the first part of the journal. With `dryRun` it only says what would
   * be kept and done again.
   *
   * @example await admin.invocations.restart(id, { fromCommand: "failed" });
   */
  restart(id: string, options: InvocationActionRequest<"restart"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "restart", options);
  }

  /** Moves a waiting invocation to another deployment, by default the newest, unless its code would stop at the journal. */
  move(id: string, options: InvocationActionRequest<"move"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "move", options);
  }

  /** Deletes an invocation that has ended. */
  purge(id: string, options: InvocationActionRequest<"purge"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "purge", options);
  }

  /** Moves the start of an invocation that has not started. Without `at` and `delay` it starts now. */
  reschedule(
    id: string,
    options: { readonly at?: Date; readonly delay?: Duration } = {},
  ): Promise<InvocationActionResponse> {
    const { at, delay } = options;
    return this.act(id, "reschedule", {
      ...(at === undefined ? {} : { at: at.toISOString() }),
      ...(delay === undefined ? {} : { delay }),
    });
  }

  /**
   * Gives a step of a paused invocation its result, in the stored JSON form. The invocation goes on behind the step, unless other steps
   * have no result either.
   *
   * @example await admin.invocations.completeStep(id, { step: "charge", value: { receipt: "r-17" } });
   */
  completeStep(
    id: string,
    options: InvocationActionRequest<"complete-step"> & { readonly value: unknown },
  ): Promise<InvocationActionResponse> {
    return this.act(id, "complete-step", options);
  }

  /** Any action by its name, with the body that the admin API takes. */
  act<Action extends InvocationAction>(
    id: string,
    action: Action,
    request?: InvocationActionRequest<Action>,
  ): Promise<InvocationActionResponse> {
    return this.#transport.exchange("PATCH", ["invocations", id, action], request ?? {});
  }

  /** Applies one action to all matching invocations. Returns at once: `bulkProgress` tells how far it has got. */
  bulk(request: BulkRequest): Promise<BulkProgress> {
    return this.#transport.exchange("POST", ["invocations", "bulk"], request);
  }

  /** Progress of a bulk action. */
  bulkProgress(bulkId: string): Promise<BulkProgress> {
    return this.#transport.json(["invocations", "bulk", bulkId]);
  }

  /**
   * The progress of a bulk action, again and again until it has finished.
   *
   * @example for await (const { done } of admin.invocations.followBulk(await admin.invocations.bulk(request))) console.log(done);
   */
  async *followBulk(begun: BulkProgress): AsyncGenerator<BulkProgress, void, undefined> {
    let progress = begun;
    let pauseMs = POLL_MS_MIN;
    yield progress;
    while (!progress.finished) {
      await new Promise<void>((resolve) => {
        setTimeout(resolve, pauseMs);
      });
      pauseMs = Math.min(POLL_MS_MAX, pauseMs * 2);
      progress = await this.bulkProgress(progress.id);
      yield progress;
    }
  }

  /** Bulk actions since the start of the server. */
  async bulkActions(): Promise<readonly BulkProgress[]> {
    return itemsOf(await this.#transport.json<Listed<BulkProgress>>(["invocations", "bulk"]));
  }

  /** Stops a bulk action. Invocations that it has not reached stay as they are. */
  stopBulk(bulkId: string): Promise<BulkProgress> {
    return this.#transport.json(["invocations", "bulk", bulkId], { method: "DELETE" });
  }

  /** The open invocations with their journals, as `holdfast check` reads them: lines of JSON, of which the last is `{"end":true}`. */
  async journals(
    filter: InvocationFilter = {},
    options: JournalsOptions = {},
  ): Promise<ReadableStream<Uint8Array>> {
    const request = {
      method: "POST",
      body: new TextEncoder().encode(JSON.stringify({ filter, ...options })),
      isRepeatable: true,
    };
    const { body } = await this.#transport.send(["journals"], request);
    if (body === null) throw new TypeError("This runtime has no streams");
    return body;
  }
}

function queryOf(options: ListOptions): NonNullable<RequestOptions["query"]> {
  const { ids, status, reason, tags, ...rest } = options;
  return {
    ...rest,
    tags: tags === undefined ? undefined : formatTagFilter(tags),
    ids: ids?.join(","),
    status: status?.join(","),
    reason: reason?.join(","),
  };
}

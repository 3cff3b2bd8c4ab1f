import {
  type BulkProgress,
  type BulkRequest,
  type CallTree,
  type CallTreeOptions,
  type CountedBy,
  type Duration,
  type FailureReport,
  formatTagFilter,
  type InvocationAction,
  type InvocationActionRequest,
  type InvocationActionResponse,
  type InvocationCounts,
  type InvocationDetail,
  type InvocationFilter,
  type InvocationSort,
  type InvocationSummary,
  type RepairRequest,
  type JournalEntryInfo,
  type JournalExportOptions,
  type Page,
  type SortDirection,
  type StepOutput,
  type Tags,
  UNLIMITED,
} from "@holdfast/protocol";

import { sleep } from "../overload-retry.ts";
import { encodeAdminJsonBody, type RequestOptions } from "../transport.ts";
import { AdminResource, eachPagedItem, unwrapListResponse, toBodyStream } from "./admin-resource.ts";

const POLL_MS_MIN = 50;
const POLL_MS_MAX = 1_000;

/** Filter, sort and pagination options for listing invocations. */
export interface ListOptions extends InvocationFilter {
  /** The sort column. Default: "created". Sorting by "duration" lists only completed invocations. */
  readonly sort?: InvocationSort;
  /** The sort direction. Default: "desc" (newest or longest first) for times and durations, and "asc" for text columns. */
  readonly order?: SortDirection;
  /** The number of items per page. */
  readonly limit?: number;
  /** The `nextCursor` of the previous page. */
  readonly cursor?: string;
}

/** Selects the failures to group. */
export interface FailureOptions {
  readonly service?: string;
  readonly handler?: string;
  readonly tags?: Tags;
  readonly after?: Date;
  readonly until?: Date;
}

/** Converts "a-name" to "aName". */
type MethodName<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<MethodName<Rest>>}`
  : Name;

/** Ensures that every action has a method. */
type ActionMethods = {
  [Action in InvocationAction as MethodName<Action>]: (
    id: string,
    options: never,
  ) => Promise<InvocationActionResponse>;
};

export class InvocationAdmin extends AdminResource implements ActionMethods {
  /** Returns one page of the matching invocations. */
  list(options: ListOptions = {}): Promise<Page<InvocationSummary>> {
    return this.transport.json(["invocations"], { query: toQuery(options) });
  }

  /**
   * Yields all matching invocations, fetching them page by page.
   *
   * @example for await (const { id } of admin.invocations.each({ status: ["paused"] })) console.log(id);
   */
  each(filter: Omit<ListOptions, "cursor"> = {}): AsyncGenerator<InvocationSummary, void, undefined> {
    return eachPagedItem((cursor) => this.list(cursor === undefined ? filter : { ...filter, cursor }));
  }

  /**
   * Counts the matching invocations, grouped by `by`.
   *
   * @example const { total, items } = await admin.invocations.count("service", { status: ["paused"] });
   * @example const { distinct } = await admin.invocations.count("tag:customer", { status: ["queued"] });
   */
  count(by: CountedBy = "status", filter: InvocationFilter = {}): Promise<InvocationCounts> {
    return this.transport.json(["invocations", "count"], { query: { by, ...toQuery(filter) } });
  }

  /**
   * Returns failures grouped by cause. The time range defaults to the last 24 hours.
   *
   * @example const { items } = await admin.invocations.failures({ service: "payments" });
   */
  failures(options: FailureOptions = {}): Promise<FailureReport> {
    const { after, until, ...rest } = options;
    const query = { ...toQuery(rest), after: after?.toISOString(), until: until?.toISOString() };
    return this.transport.json(["invocations", "failures"], { query });
  }

  /** Returns the details of an invocation, including its journal. */
  get(id: string): Promise<InvocationDetail> {
    return this.transport.json(["invocations", id]);
  }

  /**
   * Returns the call tree that contains an invocation, starting at its topmost retained caller.
   *
   * @example const { nodes, isTruncated } = await admin.invocations.tree(id, { limit: 100 });
   */
  tree(id: string, options: CallTreeOptions = {}): Promise<CallTree> {
    return this.transport.json(["invocations", id, "tree"], { query: { ...options } });
  }

  /**
   * Returns one page of an invocation's journal, starting at entry `from`. Use this for journals that are too long for
   * `get`.
   */
  journal(
    id: string,
    options: { readonly from?: number; readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<JournalEntryInfo>> {
    return this.transport.json(["invocations", id, "journal"], { query: { ...options } });
  }

  /**
   * Fetches the rest of a journal that `get` truncated. Stops at `entriesMax` entries in total.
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

  /** Returns the full value of one journal entry in its stored form, or the entry's full failure as JSON. */
  async payload(id: string, index: number): Promise<Uint8Array> {
    const response = await this.transport.send(["invocations", id, "journal", String(index)]);
    return new Uint8Array(await response.arrayBuffer());
  }

  /** Returns the newest stream items of each running step. Requires the operator role. */
  async stepOutput(id: string): Promise<readonly StepOutput[]> {
    return (await this.transport.json<{ items: StepOutput[] }>(["invocations", id, "step-output"])).items;
  }

  /** Cancels an invocation. The handler's next wait throws, so that the handler can clean up. */
  cancel(id: string): Promise<InvocationActionResponse> {
    return this.act(id, "cancel");
  }

  /** Terminates an invocation immediately. Its handler gets no chance to clean up. */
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
   * Starts a new invocation with the same or an edited input, optionally keeping the first part of the journal. With
   * `dryRun`, only reports what would be kept and what would be repeated. If the journal does not show what is safe, throws
   * `restart-unsafe` with `details.questions`. Answer them with `keep`, `rerun`, `others` and `rereadState`.
   *
   * @example await admin.invocations.restart(id, { fromCommand: "failed" });
   * @example await admin.invocations.restart(id, { fromCommand: "failed", keep: ["notify"] });
   */
  restart(id: string, options: InvocationActionRequest<"restart"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "restart", options);
  }

  /**
   * Moves a waiting invocation to another deployment, by default the newest one. The invocation is not moved if that
   * deployment's code is incompatible with its journal.
   */
  move(id: string, options: InvocationActionRequest<"move"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "move", options);
  }

  /** Deletes a completed invocation. */
  purge(id: string, options: InvocationActionRequest<"purge"> = {}): Promise<InvocationActionResponse> {
    return this.act(id, "purge", options);
  }

  /**
   * Changes the start time of an invocation that has not started. If neither `at` nor `delay` is given, the invocation
   * starts immediately.
   */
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
   * Supplies the result of a paused invocation's step, in the stored JSON form. The invocation resumes after the step,
   * unless other steps also lack a result.
   *
   * @example await admin.invocations.completeStep(id, { step: "charge", value: { receipt: "r-17" } });
   */
  completeStep(
    id: string,
    options: InvocationActionRequest<"complete-step"> & { readonly value: unknown },
  ): Promise<InvocationActionResponse> {
    return this.act(id, "complete-step", options);
  }

  /**
   * Answers the `commitQuestion` of a paused invocation, and resumes it. `answer` is the ID of the lost commit that is the same work,
   * "new" or "all-new". Pass the invocation's `attempt`, so that a repeated request cannot answer its next question.
   *
   * @example await admin.invocations.resolveCommit(detail.id, { answer: "new", attempt: detail.attempt });
   */
  resolveCommit(
    id: string,
    options: InvocationActionRequest<"resolve-commit"> & { readonly answer: string },
  ): Promise<InvocationActionResponse> {
    return this.act(id, "resolve-commit", options);
  }

  /** Lets a failed invocation complete without waiting for its cancelled callees. Its undo steps run, unless its retries were exhausted. */
  abandonCalls(id: string): Promise<InvocationActionResponse> {
    return this.act(id, "abandon-calls");
  }

  /**
   * Records what a step of a completed invocation really did. `step` is a name or a command index. Restarts and incidents then
   * use that outcome. With "done", `value` is the step's result in its stored JSON form.
   */
  recordOutcome(
    id: string,
    options: InvocationActionRequest<"record-outcome"> &
      Required<Pick<InvocationActionRequest<"record-outcome">, "step" | "outcome">>,
  ): Promise<InvocationActionResponse> {
    return this.act(id, "record-outcome", options);
  }

  /** Applies any action by name. `request` is the request body of the admin API. */
  act<Action extends InvocationAction>(
    id: string,
    action: Action,
    request?: InvocationActionRequest<Action>,
  ): Promise<InvocationActionResponse> {
    return this.transport.exchange("PATCH", ["invocations", id, action], request ?? {});
  }

  /** Applies one action to all matching invocations. Returns immediately. Use `bulkProgress` to track the action. */
  bulk(request: BulkRequest): Promise<BulkProgress> {
    const limit = request.limit === Infinity ? UNLIMITED : request.limit;
    return this.transport.exchange("POST", ["invocations", "bulk"], { ...request, limit });
  }

  /**
   * Plans a repair, or applies a plan. Both are bulk actions, so use `followBulk` to wait for the report in `repair`.
   *
   * @example
   * let plan = await admin.invocations.repair({ since: "2030-01-31T21:00:00Z", dryRun: true });
   * for await (plan of admin.invocations.followBulk(plan));
   * await admin.invocations.repair({ plan: plan.id });
   */
  repair(request: RepairRequest): Promise<BulkProgress> {
    return this.transport.exchange("POST", ["invocations", "repair"], request);
  }

  /** Returns the progress of a bulk action. */
  bulkProgress(bulkId: string): Promise<BulkProgress> {
    return this.transport.json(["invocations", "bulk", bulkId]);
  }

  /**
   * Polls a bulk action and yields its progress until it has finished.
   *
   * @example
   * for await (const { done } of admin.invocations.followBulk(await admin.invocations.bulk(request))) console.log(done);
   */
  async *followBulk(started: BulkProgress): AsyncGenerator<BulkProgress, void, undefined> {
    let progress = started;
    let pauseMs = POLL_MS_MIN;
    yield progress;
    while (!progress.finished) {
      await sleep(pauseMs);
      pauseMs = Math.min(POLL_MS_MAX, pauseMs * 2);
      progress = await this.bulkProgress(progress.id);
      yield progress;
    }
  }

  /** Lists the bulk actions that have been submitted since the server started. */
  async bulkActions(): Promise<readonly BulkProgress[]> {
    return unwrapListResponse(await this.transport.json(["invocations", "bulk"]));
  }

  /** Stops a bulk action. Invocations that the action has not yet processed are left unchanged. */
  stopBulk(bulkId: string): Promise<BulkProgress> {
    return this.transport.json(["invocations", "bulk", bulkId], { method: "DELETE" });
  }

  /**
   * Streams the in-flight invocations with their journals, in the format that `holdfast check` reads: JSON lines, ending
   * with `{"end":true}`.
   */
  async journals(
    filter: InvocationFilter = {},
    options: JournalExportOptions = {},
  ): Promise<ReadableStream<Uint8Array>> {
    const request = {
      method: "POST",
      body: encodeAdminJsonBody({ filter, ...options }),
      isRepeatable: true,
    };
    return toBodyStream(await this.transport.send(["journals"], request));
  }
}

function toQuery(options: ListOptions): NonNullable<RequestOptions["query"]> {
  const { ids, status, reason, tags, ...rest } = options;
  return {
    ...rest,
    tags: tags === undefined ? undefined : formatTagFilter(tags),
    ids: ids?.join(","),
    status: status?.join(","),
    reason: reason?.join(","),
  };
}

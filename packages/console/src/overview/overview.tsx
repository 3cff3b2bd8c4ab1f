/** What is open, by what it waits for: first what needs someone, then what is held up, then what is as it should be. */
import type { AdminClient, InvocationCounts } from "@holdfast/client";
import type { FailureReport, WaitReason } from "@holdfast/protocol";
import type { ComponentChildren, JSX } from "preact";

import { Page, unanswered } from "../frame/page.tsx";
import { linkTo } from "../frame/place.ts";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { BarWithLegend } from "../parts/bar.tsx";
import { MOVE, RESUME, TRY_NOW, type BulkOffer } from "../parts/bulk-offers.ts";
import { useBulk, type Bulk } from "../parts/bulk.tsx";
import { Name, shownCount } from "../parts/names.tsx";
import { OPEN_STATUSES } from "../parts/open-statuses.ts";
import { shownDuration } from "../parts/shown-time.ts";
import { StateMark, waitState, type State } from "../parts/state-mark.tsx";

type Group = {
  readonly title: string;
  readonly fill: string;
  readonly reasons: ReadonlyArray<{
    readonly reason: WaitReason;
    readonly text: string;
    readonly offer?: BulkOffer;
    /** Another page that says more about these. */
    readonly more?: { readonly section: string; readonly text: string };
  }>;
};

const GROUPS: readonly Group[] = [
  {
    title: "Need someone",
    fill: "stop",
    reasons: [
      { reason: "no-process", text: "No process answers for their deployment", offer: MOVE },
      {
        reason: "decision",
        text: "Wait for a decision: promises and awakeables",
        more: { section: "decisions", text: "Decide" },
      },
      { reason: "paused", text: "Paused, until someone resumes them", offer: RESUME },
    ],
  },
  {
    title: "Held up, go on by themselves",
    fill: "retry",
    reasons: [{ reason: "retry", text: "Failed, and will be tried again", offer: TRY_NOW }],
  },
  {
    // Those before them may need someone, so nothing is promised.
    title: "Wait until others are done",
    fill: "queue",
    reasons: [
      {
        reason: "key",
        text: "Wait for a key that another invocation holds",
        more: { section: "objects", text: "Who holds it" },
      },
      {
        reason: "limit",
        text: "Wait for their turn under a limit, a rate or a pause",
        more: { section: "limits", text: "See the limits" },
      },
    ],
  },
  {
    title: "Wait as planned",
    fill: "sleep",
    reasons: [
      { reason: "call", text: "Wait for the result of another invocation" },
      { reason: "timer", text: "Sleep" },
      { reason: "signal", text: "Wait for a signal" },
      { reason: "scheduled", text: "Start later" },
    ],
  },
  {
    title: "Run",
    fill: "code",
    reasons: [{ reason: "running", text: "Have a process that works on them" }],
  },
];

const OPEN = OPEN_STATUSES.join(",");
/** Before it counts, the server brings its store up to date. */
const EVERY_MS = 3_000;
const HANDLERS_SHOWN = 10;
const SERVICES_SHOWN = 3;

type Numbers = {
  readonly byReason: InvocationCounts;
  readonly openByService: InvocationCounts;
  /** Of the last 24 hours. */
  readonly failures: FailureReport;
};

async function askForNumbers({ invocations }: AdminClient): Promise<Numbers> {
  const [byReason, openByService, failures] = await Promise.all([
    invocations.count("reason", { status: OPEN_STATUSES }),
    invocations.count("service", { status: OPEN_STATUSES }),
    invocations.failures(),
  ]);
  return { byReason, openByService, failures };
}

export function Overview(): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => askForNumbers(admin), [], EVERY_MS);
  const { value, at, askAgain } = answer;
  const bulk = useBulk(askAgain);
  const same = {
    cli: ["invocations", "count", "--by", "reason", "--status", OPEN],
    path: `/invocations/count?by=reason&status=${OPEN}`,
    sql: "SELECT reason, count(*) AS invocations FROM sys_invocation WHERE status <> 'completed' GROUP BY reason ORDER BY invocations DESC",
  };
  if (value === undefined)
    return unanswered(answer, {
      title: "Overview",
      failed: "The numbers could not be read",
      slow: "Counting…",
    });
  const groups = groupsOf(value.byReason);
  const open = value.byReason.total;
  const [stuck = 0, held = 0, behind = 0] = groups.map(({ amount }) => amount);
  return (
    <Page title="Overview" heading={headingOf({ stuck, held, behind, open })} same={same}>
      {open > 0 && (
        <BarWithLegend
          parts={groups.filter(({ amount }) => amount > 0)}
          whole={{ title: "Open", amount: open }}
        />
      )}
      {open === 0 && (
        <p class="lead">
          <a href={linkTo(["invocations"])}>See those that have ended</a>
        </p>
      )}
      {bulk.shown}
      {groups.map(
        ({ title, reasons }) =>
          reasons.length > 0 && (
            <CountedRows key={title} title={title}>
              {reasons.map((each) => (
                <ReasonRow key={each.reason} {...each} at={at ?? 0} bulk={bulk} />
              ))}
            </CountedRows>
          ),
      )}
      <Failures report={value.failures} />
      {value.openByService.items.length > 0 && (
        <CountedRows title="Open, by service">
          {value.openByService.items.map(({ service = "", count }) => (
            <CountedRow key={service} count={count} href={linkTo(["invocations"], { service, status: OPEN })}>
              <Name>{service}</Name>
            </CountedRow>
          ))}
        </CountedRows>
      )}
    </Page>
  );
}

type ReasonRowProps = Group["reasons"][number] & {
  readonly counted: InvocationCounts["items"][number];
  /** When it was counted. */
  readonly at: number;
  readonly bulk: Bulk;
};

function ReasonRow({ reason, text, offer, more, counted, at, bulk }: ReasonRowProps): JSX.Element {
  const { count, oldest, services = [] } = counted;
  const begin = (chosen: BulkOffer): void => bulk.begin(chosen, { reason: [reason] }, true);
  return (
    <CountedRow
      count={count}
      state={waitState(reason)}
      href={linkTo(["invocations"], { reason })}
      services={services}
      oldest={shownDuration(at - Date.parse(oldest))}
      action={
        offer !== undefined && bulk.isAllowed ? (
          <button disabled={bulk.isBusy} onClick={() => begin(offer)}>
            {offer.name}…
          </button>
        ) : more !== undefined ? (
          <a class="act" href={linkTo([more.section])}>
            {more.text}
          </a>
        ) : undefined
      }
    >
      {text}
    </CountedRow>
  );
}

function groupsOf({ items }: InvocationCounts) {
  const found = new Map(items.map((item) => [item.reason, item]));
  return GROUPS.map((group) => {
    const reasons = group.reasons.flatMap((each) => {
      const counted = found.get(each.reason);
      return counted === undefined ? [] : [{ ...each, counted }];
    });
    return { ...group, reasons, amount: reasons.reduce((sum, { counted }) => sum + counted.count, 0) };
  });
}

function headingOf({
  stuck,
  held,
  behind,
  open,
}: Readonly<Record<"stuck" | "held" | "behind" | "open", number>>): string {
  if (stuck === 1) return "1 invocation will not go on without someone";
  if (stuck > 0) return `${shownCount(stuck)} invocations will not go on without someone`;
  if (held > 0) return `${shownCount(held)} ${held === 1 ? "is" : "are"} held up, and will go on without you`;
  if (behind > 0) return `${shownCount(behind)} ${behind === 1 ? "waits" : "wait"} until others are done`;
  return open > 0 ? "Nothing is held up" : "Nothing is open";
}

/** What has ended with a failure that nobody asked for, and was not run again since. */
function Failures({ report }: { readonly report: FailureReport }): JSX.Element | null {
  const counts = new Map<string, { readonly service: string; readonly handler: string; count: number }>();
  for (const { service, handler, count, open, repeated, byRequest } of report.items) {
    if (byRequest === true) continue;
    const name = `${service}/${handler}`;
    const known = counts.get(name) ?? { service, handler, count: 0 };
    counts.set(name, { ...known, count: known.count + count - open - repeated });
  }
  const failed = [...counts.values()].filter(({ count }) => count > 0).toSorted((a, b) => b.count - a.count);
  if (failed.length === 0) return null;
  const others = failed.length - HANDLERS_SHOWN;
  const total = failed.reduce((sum, { count }) => sum + count, 0);
  return (
    <CountedRows title="Failed for good in the last 24 hours" note={shownCount(total)}>
      {failed.slice(0, HANDLERS_SHOWN).map(({ service, handler, count }) => (
        <CountedRow
          key={`${service}/${handler}`}
          count={count}
          state={{ mark: "fail", tone: "stop" }}
          href={linkTo(["failures"], { service })}
        >
          <Name>{service}</Name>/<Name>{handler}</Name>
        </CountedRow>
      ))}
      {others > 0 && (
        <li>
          <a class="row" href={linkTo(["failures"])}>
            {others} more handlers
          </a>
        </li>
      )}
    </CountedRows>
  );
}

type RowsProps = {
  readonly title: string;
  readonly note?: string;
  readonly children: ComponentChildren;
};

function CountedRows({ title, note, children }: RowsProps): JSX.Element {
  return (
    <>
      <h2>
        {title} {note !== undefined && <span>{note}</span>}
      </h2>
      <ul class="counted">{children}</ul>
    </>
  );
}

type RowProps = {
  readonly count: number;
  readonly state?: Pick<State, "mark" | "tone">;
  readonly href: string;
  /** The one with the most first. */
  readonly services?: readonly string[];
  /** How old the oldest is. */
  readonly oldest?: string;
  readonly action?: JSX.Element | undefined;
  readonly children: ComponentChildren;
};

function CountedRow({ count, state, href, services = [], oldest, action, children }: RowProps): JSX.Element {
  const others = services.length - SERVICES_SHOWN;
  return (
    <li>
      <a class="row" href={href}>
        <b>{shownCount(count)}</b>
        {state === undefined ? <i /> : <StateMark {...state} />}
        <span>
          {children}
          {services.length > 0 && (
            <small>
              {services.slice(0, SERVICES_SHOWN).map((service, index) => (
                <>
                  {index > 0 && ", "}
                  <Name>{service}</Name>
                </>
              ))}
              {others > 0 && " and others"}
            </small>
          )}
        </span>
        {oldest !== undefined && (
          <span class="oldest">
            <small>oldest</small> {oldest}
          </span>
        )}
      </a>
      {action}
    </li>
  );
}

/** The history plots for a service, a key's queue and the disk. */
import {
  counted,
  shownBytes,
  type HistoryFilter,
  type HistoryInfo,
  type HistorySeries,
  type SeriesKind,
} from "@holdfast/protocol";
import { linkTo, Name, shownCount, shownDuration, shownMoment, usePlace } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { Plot, type PlotLine } from "../parts/plot.tsx";

const EVERY_MS = 60_000;
const RANGES = { "6h": "6 hours", "24h": "24 hours", "7d": "7 days", "30d": "30 days" };

function useHistory(filter: HistoryFilter): HistoryInfo | undefined {
  const { admin } = useSession();
  return useAnswer(() => admin.history(filter), [JSON.stringify(filter)], EVERY_MS).value;
}

export function ServiceHistory({ service }: { readonly service: string }): JSX.Element {
  const { last = "7d" } = usePlace().query;
  const history = useHistory({ service, last, kinds: ["calls", "failed", "retries", "duration", "step"] });
  const handlers = Map.groupBy(history?.series ?? [], ({ handler = "" }) => handler);
  const release = history?.releases.at(-1);
  return (
    <section aria-label="History">
      <ul class="views" aria-label="Time range">
        {Object.entries(RANGES).map(([range, name]) => (
          <li key={range}>
            <a
              href={linkTo(["services", service], { last: range })}
              aria-current={range === last ? "true" : undefined}
            >
              {name}
            </a>
          </li>
        ))}
      </ul>
      {history !== undefined && handlers.size === 0 && <p class="empty">No calls in this time range.</p>}
      {history !== undefined && release !== undefined && handlers.size > 0 && (
        <p class="more">
          Dashed lines mark releases and rollbacks. The most recent was at{" "}
          {shownMoment(release.at, history.to)}.
        </p>
      )}
      {history !== undefined &&
        [...handlers].map(([handler, series]) => (
          <div key={handler}>
            <h2>
              <Name>{handler}</Name>
            </h2>
            <HandlerPlots history={history} series={series} />
          </div>
        ))}
    </section>
  );
}

type HandlerPlotsProps = { readonly history: HistoryInfo; readonly series: readonly HistorySeries[] };

function HandlerPlots({ history, series }: HandlerPlotsProps): JSX.Element {
  const marks = history.releases.map(({ at, deployment, name }) => ({
    at,
    name: `release of ${name ?? deployment}`,
  }));
  const countsOf = (kind: SeriesKind) => {
    const points = series.find((one) => one.kind === kind)?.points ?? [];
    return { total: sumOf(points, 1), values: new Map(points.map(([at, count]) => [at, count])) };
  };
  const [calls, retries, failed] = [countsOf("calls"), countsOf("retries"), countsOf("failed")];
  const failures: PlotLine[] = [
    { name: "failed attempts", tone: "retry", ...retries },
    { name: "permanent failures", tone: "stop", ...failed },
  ];
  const counting = { range: history, marks, shown: shownCount, counts: true };
  return (
    <div class="plots">
      <Plot title="Calls" lines={[{ name: "calls", ...calls }]} {...counting}>
        {shownCount(calls.total)}
      </Plot>
      {retries.total + failed.total > 0 && (
        <Plot title="Failures" lines={failures.filter(({ values }) => values.size > 0)} {...counting}>
          <em class="retry">{counted(retries.total, "failed attempt")}</em>,{" "}
          <em class={failed.total > 0 ? "stop" : undefined}>{counted(failed.total, "permanent failure")}</em>
        </Plot>
      )}
      {series
        .filter(({ kind }) => kind === "duration" || kind === "step")
        .toSorted((a, b) => a.kind.localeCompare(b.kind))
        .map(({ step, points, slower }) => (
          <Plot
            key={step === undefined ? "" : `step ${step}`}
            title={step === undefined ? "Duration" : `Step ${step}`}
            range={history}
            marks={marks}
            lines={[meansOf("on average", points)]}
            shown={shownDuration}
          >
            {slower === undefined ? (
              `${shownDuration(sumOf(points, 2) / sumOf(points, 1))} on average`
            ) : (
              <em class="retry">
                slower since the release at {shownMoment(slower.since, history.to)}:{" "}
                {shownDuration(slower.afterMs)}, previously {shownDuration(slower.beforeMs)}
              </em>
            )}
          </Plot>
        ))}
    </div>
  );
}

type KeyProps = { readonly service: string; readonly name: string; readonly scope: string | undefined };

/** Plots a key's queue length. Renders nothing if the key has had no queue. */
export function QueueHistory({ service, name, scope }: KeyProps): JSX.Element | null {
  const history = useHistory({ service, key: name, last: "7d" });
  const series = history?.series.find((one) => one.scope === scope);
  if (history === undefined || series === undefined) return null;
  const lines = [meansOf("waiting", series.points)];
  return (
    <Plot
      title="Queue length"
      range={history}
      lines={lines}
      shown={(value) => shownCount(Math.round(value))}
      counts
    >
      last 7 days
    </Plot>
  );
}

export function DiskHistory(): JSX.Element | null {
  const history = useHistory({ kinds: ["disk-free"], last: "7d" });
  if (history === undefined) return null;
  const { points = [], emptyAt } = history.series[0] ?? {};
  if (points.length === 0) return null;
  const isKnown = history.to - (points[0]?.[0] ?? 0) > 7 * 3_600_000;
  return (
    <Plot
      title="Free space"
      range={history}
      lines={[meansOf("free", points)]}
      shown={(bytes) => shownBytes(Math.round(bytes))}
    >
      {emptyAt !== undefined
        ? `At this rate, the disk will be full in ${shownDuration(Math.max(0, emptyAt - history.to))}.`
        : isKnown
          ? "At this rate, the disk will not fill up within a year."
          : "A forecast needs a few more hours of data."}
    </Plot>
  );
}

function meansOf(name: string, points: HistorySeries["points"]): PlotLine {
  return { name, values: new Map(points.map(([at, count, sum]) => [at, sum / count])) };
}

function sumOf(points: HistorySeries["points"], column: 1 | 2): number {
  return points.reduce((total, point) => total + point[column], 0);
}

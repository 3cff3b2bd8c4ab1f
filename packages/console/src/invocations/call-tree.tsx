/** Shows all invocations that belong to one call, from the topmost caller down, on a common timeline. */
import { countNoun, type CallTree as Tree, type CallTreeNode } from "@holdfast/protocol";
import {
  Badge,
  errorText,
  Icon,
  hrefTo,
  SafeText,
  formatCount,
  formatElapsed,
  Timeline,
  TimelineTrack,
  type TimelineBarFill,
  type StatusIconName,
  type TimeScale,
  type TimelineSpan,
} from "@holdfast/ui";
import { Fragment, type JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { TargetLabel } from "../components/inline-labels.tsx";
import { invocationBadge } from "../components/invocation-badges.ts";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 1_000;
/** A tree of completed invocations changes only when its invocations are restarted or purged. */
const COMPLETE_EVERY_MS = 60_000;
/** Deeper nodes have the same indentation, so that their names stay visible. */
const INDENT_MAX = 8;

const FILLS: Readonly<Partial<Record<StatusIconName, TimelineBarFill>>> = {
  done: "done",
  run: "run",
  fail: "stop",
  off: "stop",
  pause: "retry",
  retry: "retry",
  ask: "ask",
  queue: "queue",
  call: "call",
};

export function CallTreeView({ id }: { readonly id: string }): JSX.Element {
  const { admin } = useSession();
  const [isComplete, setIsComplete] = useState(false);
  const response = useFetch(
    () => admin.invocations.tree(id),
    [id, String(isComplete)],
    isComplete ? COMPLETE_EVERY_MS : EVERY_MS,
  );
  const { value: tree, error, at: now = 0 } = response;
  useEffect(() => setIsComplete(tree?.nodes.every(({ status }) => status === "completed") ?? false), [tree]);
  const [collapsed, setCollapsed] = useState<ReadonlySet<string>>(new Set());
  const problem = <ErrorAlert text={error === undefined ? undefined : errorText(error)} />;
  if (tree === undefined) return problem;
  const { nodes } = tree;
  const from = Math.min(...nodes.map(({ createdAt }) => Date.parse(createdAt)));
  const ends = nodes.map(({ completedAt }) => (completedAt === undefined ? now : Date.parse(completedAt)));
  const scale = { from, to: Math.max(from + 1, ...ends) };
  const parents = new Set(nodes.map(({ parent }) => parent));
  const toggle = (node: string): void =>
    setCollapsed(
      new Set(collapsed.has(node) ? [...collapsed].filter((each) => each !== node) : [...collapsed, node]),
    );
  return (
    <section aria-label="Call tree">
      {problem}
      <Counts tree={tree} />
      <div class="call-tree">
        <Timeline scale={scale}>
          <ol>
            {visibleNodes(nodes, collapsed).map((node) => (
              <Fragment key={node.id}>
                <li class="line" aria-current={node.id === id ? "true" : undefined}>
                  <Node
                    node={node}
                    scale={scale}
                    now={now}
                    isExpanded={parents.has(node.id) ? !collapsed.has(node.id) : undefined}
                    onToggle={() => toggle(node.id)}
                  />
                </li>
                {!collapsed.has(node.id) && <Omitted node={node} />}
              </Fragment>
            ))}
          </ol>
        </Timeline>
      </div>
    </section>
  );
}

function Counts({ tree: { nodes, isTruncated, caller } }: { readonly tree: Tree }): JSX.Element {
  const states = Map.groupBy(nodes, (node) => invocationBadge(node).word);
  return (
    <p class="tree-counts">
      <span>
        {isTruncated
          ? `Showing ${formatCount(nodes.length)} invocations of a larger tree`
          : countNoun(nodes.length, "invocation")}
      </span>
      {[...states].map(
        ([word, group]) =>
          group[0] && (
            <Badge
              key={word}
              {...invocationBadge(group[0])}
              word={`${formatCount(group.length)} ${word.toLowerCase()}`}
            />
          ),
      )}
      {caller?.isRetained === true && (
        <a href={hrefTo(["invocations", caller.id], { view: "tree" })}>View earlier callers</a>
      )}
      {caller?.isRetained === false && <span>The caller of the first invocation is no longer retained.</span>}
    </p>
  );
}

/** Removes the descendants of collapsed nodes. `nodes` is in depth-first order. */
function visibleNodes(
  nodes: readonly CallTreeNode[],
  collapsed: ReadonlySet<string>,
): readonly CallTreeNode[] {
  let hiddenBelow = Infinity;
  return nodes.filter(({ id, depth }) => {
    if (depth > hiddenBelow) return false;
    hiddenBelow = collapsed.has(id) ? depth : Infinity;
    return true;
  });
}

type NodeProps = {
  readonly node: CallTreeNode;
  readonly scale: TimeScale;
  readonly now: number;
  /** Undefined if the node has no children. */
  readonly isExpanded: boolean | undefined;
  readonly onToggle: () => void;
};

function Node({ node, scale, now, isExpanded, onToggle }: NodeProps): JSX.Element {
  const { id, target, depth, via, failure, createdAt, startedAt, completedAt } = node;
  const state = invocationBadge(node);
  const created = Date.parse(createdAt);
  const [started, ended] = [startedAt, completedAt].map((at) =>
    at === undefined ? undefined : Date.parse(at),
  );
  const own: TimelineSpan = { from: started ?? created, to: ended, fill: FILLS[state.mark] ?? "sleep" };
  const waited = own.from - created > (scale.to - scale.from) / 100;
  return (
    <>
      <span class="node" style={{ "--depth": Math.min(depth, INDENT_MAX) }}>
        {isExpanded !== undefined && (
          <button
            class="plain"
            aria-label={`Calls of ${target}`}
            aria-expanded={isExpanded}
            onClick={onToggle}
          >
            <Icon name={isExpanded ? "expanded" : "collapsed"} />
          </button>
        )}
        <span class="what">
          <a class="name" href={hrefTo(["invocations", id])}>
            <TargetLabel of={node} />
          </a>
          {via === "send" && <em class="soft">send</em>}
          {failure !== undefined && (
            <small title={failure}>
              <SafeText>{failure}</SafeText>
            </small>
          )}
        </span>
        <Badge {...state} />
      </span>
      <TimelineTrack
        scale={scale}
        spans={waited ? [{ from: created, to: own.from, fill: "queue" }, own] : [own]}
      />
      <span class="took">
        {ended === undefined ? `${formatElapsed(now - created)} so far` : formatElapsed(ended - created)}
      </span>
    </>
  );
}

/** Says which of a node's calls the tree does not show. */
function Omitted({ node }: { readonly node: CallTreeNode }): JSX.Element | null {
  const {
    id,
    depth,
    moreChildren = 0,
    hasUncountedChildren = false,
    notRetained = 0,
    sharedChildren = 0,
    journalKept,
  } = node;
  const hasMore = moreChildren > 0 || hasUncountedChildren;
  const notes = [
    notRetained > 0 && `${countNoun(notRetained, "call is", "calls are")} no longer retained`,
    sharedChildren > 0 &&
      `${countNoun(sharedChildren, "shared call appears", "shared calls appear")} under another caller`,
    journalKept === false && "The journal is no longer retained, so any calls are unknown",
  ].filter(Boolean);
  if (!hasMore && notes.length === 0) return null;
  return (
    <li class="omitted">
      <span class="node" style={{ "--depth": Math.min(depth + 1, INDENT_MAX) }}>
        {hasMore && (
          <a href={hrefTo(["invocations"], { caller: id })}>
            {hasUncountedChildren ? "More calls" : countNoun(moreChildren, "more call")}
          </a>
        )}
        {notes.join(" · ")}
      </span>
    </li>
  );
}

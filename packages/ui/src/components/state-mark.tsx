/**
 * Status icons and badges. A mark determines both the shape and the color, so a status looks the same on every page. Color is
 * never the only indicator.
 */
import type { JSX } from "preact";

import { Icon, type IconName } from "./icon.tsx";

export type Tone = "ok" | "run" | "retry" | "stop" | "ask" | "calm";

const MARKS = {
  done: ["check", "ok"],
  run: ["play", "run"],
  ask: ["approval", "ask"],
  retry: ["retry", "retry"],
  pause: ["pause", "retry"],
  warn: ["warning", "retry"],
  fail: ["cross", "stop"],
  urgent: ["alert", "stop"],
  off: ["unplugged", "stop"],
  wait: ["clock", "calm"],
  queue: ["queue", "calm"],
  call: ["call", "calm"],
  idle: ["moon", "calm"],
  stopped: ["stop", "calm"],
  cancelled: ["ban", "calm"],
  note: ["info", "calm"],
} as const satisfies Record<string, readonly [IconName, Tone]>;

export type Mark = keyof typeof MARKS;
export type State = { readonly word: string; readonly mark: Mark };

export function StateMark({ mark }: { readonly mark: Mark }): JSX.Element {
  const [icon, tone] = MARKS[mark];
  return <Icon name={icon} class={`mark ${tone}`} />;
}

export function Badge({ word, mark }: State): JSX.Element {
  return (
    <span class={`badge ${MARKS[mark][1]}`}>
      <StateMark mark={mark} />
      <span>{word}</span>
    </span>
  );
}

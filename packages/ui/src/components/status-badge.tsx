/**
 * Status icons and badges. A mark determines both the shape and the color, so a status looks the same on every page. Color is
 * never the only indicator.
 */
import type { JSX } from "preact";

import { Icon, type IconName } from "./icon.tsx";

export type StatusTone = "ok" | "run" | "retry" | "stop" | "ask" | "calm";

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
} as const satisfies Record<string, readonly [IconName, StatusTone]>;

export type StatusIconName = keyof typeof MARKS;
export type BadgeState = { readonly word: string; readonly mark: StatusIconName };

export function StatusIcon({ mark }: { readonly mark: StatusIconName }): JSX.Element {
  const [icon, tone] = MARKS[mark];
  return <Icon name={icon} class={`mark ${tone}`} />;
}

export function Badge({ word, mark }: BadgeState): JSX.Element {
  return (
    <span class={`badge ${MARKS[mark][1]}`}>
      <StatusIcon mark={mark} />
      <span>{word}</span>
    </span>
  );
}

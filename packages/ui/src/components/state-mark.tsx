/** An icon for a state. Color highlights unusual states, but is never the only indicator. */
import type { JSX } from "preact";

type Mark = "run" | "wait" | "queue" | "call" | "retry" | "ask" | "pause" | "off" | "fail" | "done";
type Tone = "run" | "retry" | "stop" | "ask" | "calm";
export type State = { readonly word: string; readonly mark: Mark; readonly tone: Tone };

const PATHS: Readonly<Record<Mark, JSX.Element>> = {
  run: <path d="M3 1.8v8.4L10 6z" fill="currentColor" />,
  wait: <path d="M1.3 6a4.7 4.7 0 1 0 9.4 0 4.7 4.7 0 1 0-9.4 0M6 3.2V6l1.8 1.2" />,
  queue: <path d="M1 2.5h10M1 6h7M1 9.5h4" />,
  call: <path d="M2 1v6.5h8M7.2 4.7 10 7.5l-2.8 2.8" />,
  retry: <path d="M10.5 6A4.5 4.5 0 1 1 8.8 2.5M9.3.4v2.7H6.6" />,
  ask: <path d="M6 .8 11.2 6 6 11.2.8 6z" fill="currentColor" />,
  pause: <path d="M3.7 1.5v9M8.3 1.5v9" stroke-width="2.4" />,
  off: <path d="M1.3 6a4.7 4.7 0 1 0 9.4 0 4.7 4.7 0 1 0-9.4 0M2.8 9.2l6.4-6.4" />,
  fail: <path d="m2 2 8 8M10 2l-8 8" stroke-width="2" />,
  done: <path d="m1.5 6.5 3 3 6-7" />,
};

export function StateMark({ mark, tone }: Pick<State, "mark" | "tone">): JSX.Element {
  return (
    <svg class={`mark ${tone}`} viewBox="0 0 12 12" aria-hidden="true">
      {PATHS[mark]}
    </svg>
  );
}

/** Signal names in the order of their Linux numbers. Containers run on Linux even if Slipway does not. */

const NAMES =
  "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS".split(
    " ",
  );
const REAL_TIME = { MIN: 34, MAX: 64 };

export const SIGTERM = 15;

/** Accepts the spellings that Docker accepts: "SIGQUIT", "quit", "3", "SIGRTMIN+3". Undefined for an unknown signal. */
export function parseUnixSignal(text: string): number | undefined {
  const name = text.toUpperCase().replace(/^SIG/, "");
  const [, end, offset = "0"] = /^RT(MIN|MAX)([+-]\d+)?$/.exec(name) ?? [];
  const named = end === "MIN" || end === "MAX" ? REAL_TIME[end] + Number(offset) : NAMES.indexOf(name) + 1;
  const number = /^\d+$/.test(name) ? Number(name) : named;
  return number >= 1 && number <= REAL_TIME.MAX ? number : undefined;
}

/** Wraps a server in strace to observe its system calls, or to inject errors, delays and signals. */

export type Injection = {
  /** The action in strace syntax: "error=EIO", "signal=KILL" or "delay_enter=200000" (microseconds). */
  readonly action: string;
  readonly syscalls: readonly string[];
  /** Selects the calls: "7" is the seventh call of each thread, and "1+" is every call. */
  readonly when: string;
};

/** Larger than any single write of a traced server, so that the trace contains every byte. */
const STRING_BYTES_MAX = 16 * 1024 * 1024;

function tracer(output: string, syscalls: readonly string[]): string[] {
  return ["strace", "-f", "-qq", "-o", output, "-e", `trace=${syscalls.join(",")}`];
}

/**
 * Returns an strace command that records the given calls with all their data in hexadecimal. Only those calls stop the
 * process, so it otherwise runs at full speed.
 */
export function recordingTracer(output: string, syscalls: readonly string[]): readonly string[] {
  return [...tracer(output, syscalls), "--seccomp-bpf", "-xx", "-s", String(STRING_BYTES_MAX)];
}

/**
 * Returns an strace command that records each call's file (`-y`), time (`-ttt`) and the start of its data. Every system call
 * stops the process, because strace 6.1 does not inject faults with `--seccomp-bpf`.
 */
export function watchingTracer(
  output: string,
  syscalls: readonly string[],
  injections: readonly Injection[] = [],
): readonly string[] {
  const inject = injections.flatMap(({ action, syscalls: names, when }) => [
    "-e",
    `inject=${names.join(",")}:${action}:when=${when}`,
  ]);
  return [...tracer(output, syscalls), "-y", "-ttt", ...inject];
}

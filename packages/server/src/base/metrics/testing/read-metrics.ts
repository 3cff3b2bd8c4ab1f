import assert from "node:assert/strict";

/** Parses the output of `/metrics` into values keyed by metric name and labels, exactly as written. */
export function readMetrics(text: string): ReadonlyMap<string, number> {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => {
      const at = line.lastIndexOf(" ");
      const value = Number(line.slice(at + 1));
      assert.ok(!Number.isNaN(value), line);
      return [line.slice(0, at), value] as const;
    }),
  );
}

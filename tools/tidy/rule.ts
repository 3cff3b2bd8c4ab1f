import type { Finding, SourceFile } from "./source-file.ts";

/** A check. It receives only the files that it applies to. A rule that applies to no file is an error. */
export interface Rule {
  readonly name: string;
  applies(file: SourceFile): boolean;
  check(files: readonly SourceFile[]): readonly Finding[];
}

export interface RuleResult {
  readonly rule: string;
  readonly filesSeen: number;
  readonly findings: readonly Finding[];
}

export function runRule(rule: Rule, files: readonly SourceFile[]): RuleResult {
  const seen = files.filter((file) => rule.applies(file));
  if (seen.length === 0) throw new Error(`The rule ${rule.name} applies to no files, so it can never fail`);
  return { rule: rule.name, filesSeen: seen.length, findings: rule.check(seen) };
}

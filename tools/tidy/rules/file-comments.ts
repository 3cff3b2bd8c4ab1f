// Checks that a file's header comment is at the top. The formatter moves comments together with the import below them, so
// sorting the imports can leave the header in the middle of the list.

import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type SourceFile } from "../source-file.ts";

export const fileComments: Rule = {
  name: "file-comments",
  applies: (file) => file.syntax !== undefined,
  check: (files) => files.flatMap((file) => displacedComment(file) ?? []),
};

function displacedComment(file: SourceFile): Finding | undefined {
  const { program, comments } = file.syntax ?? { program: undefined, comments: [] };
  const [first, ...others] = program?.body.filter(({ type }) => type === "ImportDeclaration") ?? [];
  const last = others.at(-1);
  if (first === undefined || last === undefined || comments.some(({ end }) => end <= first.start))
    return undefined;
  const displaced = comments.find(
    ({ start, end }) => start > first.end && end < last.start && file.text.slice(0, start).endsWith("\n"),
  );
  if (displaced === undefined) return undefined;
  return findingAt(file, displaced.start, "move this comment to the top of the file");
}

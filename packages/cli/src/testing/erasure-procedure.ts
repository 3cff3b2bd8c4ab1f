/** Reads the FAQ's procedure for erasing a customer. */
import { readFileSync } from "node:fs";

const FAQ = new URL("../../../../docs/guides/faq.md", import.meta.url);
const [, SECTION = ""] = /^### How do I erase.*?\n(.*?)^##/ms.exec(readFileSync(FAQ, "utf8")) ?? [];

/** Returns the words of each command in the procedure's code blocks. */
export function erasureCommands(customer: string): string[][] {
  return [...SECTION.replace(/\bada\b/g, customer).matchAll(/^ +holdfast (.+)$/gm)].map(([, line = ""]) =>
    [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word),
  );
}

/** The words of the command that removes each kind of match. Undefined for data that is removed automatically. */
export const REMOVALS: ReadonlyMap<string, string[] | undefined> = new Map(
  Array.from(SECTION.matchAll(/^ +\| `([\w-]+)` \|(.*)$/gm), ([, kind = "", rest = ""]) => [
    kind,
    /`holdfast ([^`]+)`/.exec(rest)?.[1]?.split(" "),
  ]),
);

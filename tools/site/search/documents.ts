// Divides the manual into the sections that a search can find.

import { findLinks, plainText, splitSections } from "../markdown.ts";
import { entriesOf, HOLDFAST_CONTENTS, readNavigation, SLIPWAY_CONTENTS } from "../navigation.ts";
import { type Manual, pageUrl, resolveTarget } from "../pages.ts";

/** Each page has the category of the first matching pattern. The weight multiplies the scores of its sections. */
const CATEGORIES: readonly (readonly [pattern: RegExp, category: string, weight: number])[] = [
  [/^CHANGELOG/, "Changelog", 0.55],
  [/^docs\/reference\/older-/, "Older behavior", 0.6],
  [/^docs\/internals\/decisions\//, "Internals", 0.55],
  [/^docs\/internals\//, "Internals", 0.65],
  [/^(docs|apps)\/slipway\//, "Slipway", 0.85],
  [/^docs\/.*(restate|temporal|dbos|inngest)/, "Other engines", 0.8],
  [/^docs\/reference\/(protocol|known-defects)/, "Reference", 0.75],
  [/^docs\/(reference\/|errors)/, "Reference", 0.88],
  [/^docs\/operations\//, "Operations", 1],
  [/^SECURITY/, "Reference", 0.7],
  [/^docs\/start\/|^README/, "Guides", 0.92],
  [/^docs\//, "Guides", 1],
  [/^/, "Internals", 0.6],
];

export interface SearchSection {
  /** The address, relative to the root of the site. */
  readonly url: string;
  readonly category: string;
  readonly weight: number;
  /** The page's title, followed by the headings down to this section. */
  readonly titles: readonly string[];
}

export interface SearchDocument extends SearchSection {
  readonly text: string;
  /** The labels of the links to this section, which often name its subject in other words. */
  readonly labels: string;
}

export function searchDocuments(manual: Manual): SearchDocument[] {
  const contents = [HOLDFAST_CONTENTS, SLIPWAY_CONTENTS];
  const labels = new Map<string, Set<string>>();
  const addLabel = (target: string, label: string): unknown =>
    labels.set(target, (labels.get(target) ?? new Set<string>()).add(label.toLowerCase()));
  for (const { path, markdown } of manual.pages.values()) {
    for (const { target, label } of findLinks(markdown)) {
      const linked = resolveTarget(path, target);
      if (linked !== undefined) addLabel(linked.path + linked.fragment, label);
    }
  }
  for (const entry of contents.flatMap((path) => readNavigation(manual, path)).flatMap(entriesOf))
    addLabel(entry.path, entry.description);

  // The tables of contents mention every subject, and answer no question.
  const pages = [...manual.pages.values()].filter(({ path }) => !contents.includes(path));
  return pages.flatMap(({ path, markdown }) => {
    const [, category = "", weight = 1] = CATEGORIES.find(([pattern]) => pattern.test(path)) ?? [];
    let titles: string[] = [];
    return splitSections(markdown).map(({ level, title, anchor, body }) => {
      titles = [...titles.slice(0, level - 1), title];
      const fragment = level === 1 ? "" : `#${anchor}`;
      return {
        url: pageUrl(path) + fragment,
        category,
        weight,
        titles,
        text: plainText(body),
        labels: [...(labels.get(path + fragment) ?? [])].join("\n"),
      };
    });
  });
}

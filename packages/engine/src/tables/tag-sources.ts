/** Determines the JSON paths of each handler's tags from the newest manifest and from the paths that operators have set. */
import { parseJsonPath, type JsonPath, type ServiceManifest, type TagPath } from "@holdfast/protocol";

export type TagSources = {
  readonly paths: ReadonlyMap<string, JsonPath>;
  /** The names of the tags whose paths an operator has set. These paths override the handler's own. */
  readonly ofOperators: ReadonlySet<string>;
};

/** Returns the tag sources of each handler that has tags. A path for one handler overrides the path for its whole service. */
export function indexTagSources(service: ServiceManifest, all: readonly TagPath[]): Map<string, TagSources> {
  const set = all.filter((each) => each.service === service.name);
  const sources = new Map<string, TagSources>();
  for (const { name: handler, tags } of service.handlers) {
    const configured = [undefined, handler].flatMap((requested) =>
      set.filter((each) => each.handler === requested),
    );
    if (tags === undefined && configured.length === 0) continue;
    const paths = new Map<string, JsonPath>();
    for (const [name, text] of [
      ...Object.entries(tags ?? {}),
      ...configured.map((o) => [o.name, o.path] as const),
    ]) {
      const path = typeof text === "string" ? parseJsonPath(text) : undefined;
      if (path !== undefined) paths.set(name, path);
    }
    sources.set(handler, { paths, ofOperators: new Set(configured.map(({ name }) => name)) });
  }
  return sources;
}

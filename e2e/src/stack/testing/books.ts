/** Judges deployments by the regions' books and the application's database. It asks Holdfast nothing. */

import { REGIONS, type Stack } from "./stack.ts";
import type { Deployment } from "./traffic.ts";

export interface Books {
  /** The actions on each image and instance, oldest first, by keys such as "eu/instances/web-1". */
  readonly actions: ReadonlyMap<string, readonly string[]>;
  /** Oldest first. */
  readonly switches: readonly { readonly app: string; readonly image: string }[];
  readonly domains: readonly { readonly app: string; readonly image: string }[];
  /** The images that a switch would accept. */
  readonly ready: readonly string[];
}

/** Returns the regions' effective requests, or all of them, in the form of `Books.actions`. */
export async function readRegions(
  stack: Stack,
  list: "books" | "requests",
  regions: readonly string[] = REGIONS,
): Promise<Books["actions"]> {
  const actions = new Map<string, string[]>();
  for (const region of regions) {
    const [pod] = await stack.pods(`app=region-${region}`);
    const response = await fetch(`http://${pod?.address}:8000/${list}`);
    for (const { action, path } of (await response.json()) as { action: string; path: string }[])
      actions.set(region + path, [...(actions.get(region + path) ?? []), action]);
  }
  return actions;
}

export async function readBooks(stack: Stack): Promise<Books> {
  const actions = await readRegions(stack, "books");
  const query = async (text: string) => (await stack.services.mysql.primary.query(text)) as Books["switches"];
  const switches = await query("SELECT app, image FROM shop.switches ORDER BY id");
  const ready = (await query("SELECT image FROM shop.ready_images")).map(({ image }) => image);
  return { actions, switches, ready, domains: await query("SELECT app, image FROM shop.domains") };
}

/**
 * Omits the requests that a restore may repeat with new idempotency keys: an action that follows the same action, and the earlier
 * rollouts of an image that never went live. The switches stay as they are.
 */
export async function readBooksAfterRestore(stack: Stack): Promise<Books> {
  const books = await readBooks(stack);
  const switched = new Set(books.switches.map(({ image }) => image));
  const actions = [...books.actions].map(([path, all]) => {
    const changes = all.filter((action, index) => action !== all[index - 1]);
    return [path, switched.has(imageOf(path)) ? changes : changes.slice(-2)] as const;
  });
  return { ...books, actions: new Map(actions) };
}

/** Takes a key of `Books.actions`. */
export function imageOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** What the caller of a deployment without a switch must be told. A healthy one must switch, whatever the trouble. */
const FAILURES = {
  healthy: undefined,
  crashing: "invocation-failed",
  overtaken: "superseded-release",
  cancelled: "cancelled",
};

/** Returns every violation. `areDeletionsDue` is true if three days have passed since the last switch. */
export function judge(deployments: readonly Deployment[], books: Books, areDeletionsDue: boolean): string[] {
  const violations: string[] = [];
  for (const [app, ofApp] of Map.groupBy(deployments, (deployment) => deployment.app)) {
    const switched = books.switches.filter((row) => row.app === app).map(({ image }) => image);
    const inOrder = ofApp.toSorted((a, b) => a.revision - b.revision).map(({ image }) => image);
    const expected = inOrder.filter((image) => switched.includes(image));
    if (switched.join() !== expected.join())
      violations.push(`${app} was switched to ${switched.join(", ")} instead of ${expected.join(", ")}`);
    const live = books.domains.find((row) => row.app === app)?.image;
    if (live !== expected.at(-1)) violations.push(`${app} routes to ${live} instead of ${expected.at(-1)}`);

    for (const { kind, image, report } of ofApp) {
      const hasSwitched = switched.includes(image);
      const isKept = hasSwitched && image !== live && !areDeletionsDue;
      if (books.ready.includes(image) !== isKept)
        violations.push(`${image} is ${isKept ? "not" : "still"} marked as ready`);
      // A cancellation can arrive after the point of no return.
      const reports = hasSwitched
        ? { healthy: ["succeeded"], cancelled: ["succeeded", "cancelled"] }[kind as string]
        : [FAILURES[kind]];
      if (report === undefined || reports?.includes(report) !== true)
        violations.push(
          `${image} is ${kind} and ${hasSwitched ? "went" : "never went"} live, but its result is ${report}`,
        );

      // An undo may also run for a step that had not taken effect.
      const allowed = hasSwitched
        ? [image === live || !areDeletionsDue ? "PUT" : "PUT DELETE"]
        : ["", "DELETE", "PUT DELETE"];
      for (const place of [
        `eu/images/${image}`,
        ...REGIONS.map((region) => `${region}/instances/${image}`),
      ]) {
        const actions = books.actions.get(place)?.join(" ") ?? "";
        if (!allowed.includes(actions))
          violations.push(`${place} has "${actions}" instead of "${allowed.at(-1)}"`);
      }
    }
  }
  return violations;
}

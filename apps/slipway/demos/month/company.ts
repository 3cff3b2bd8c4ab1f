import assert from "node:assert/strict";
import { createHash } from "node:crypto";

import { signal, type Stage } from "../stage.ts";
import { type Name, NAMES } from "./applications.ts";
import { Crowd } from "./crowd.ts";
import { type Entry, readDiary, type Span } from "./diary.ts";
import { Site } from "./site.ts";
import { Team } from "./team.ts";

/** Those of a Slipway that runs as a service. */
export const SETTINGS = ["--keep-apps"];
/** So many findings of one kind are shown. */
const SHOWN_MAX = 5;

/** Everything that the days of a month share: the sites, their visitors, the people who deploy, and chance. */
export class Company implements AsyncDisposable {
  readonly stage: Stage;
  readonly team: Team;
  /** Of all sites that have had visitors, also the previews that are gone. */
  readonly crowds = new Map<Site, Crowd>();
  /** Those that have visitors now. */
  readonly open = new Set<Site>();
  readonly production = Object.fromEntries(NAMES.map((name) => [name, new Site(name)])) as Record<Name, Site>;
  /** When no Slipway ran. */
  readonly absences: Span[] = [];
  readonly #seed: number;
  #draws = 0;

  constructor(stage: Stage, seed: number) {
    this.stage = stage;
    this.team = new Team(stage);
    this.#seed = seed;
  }

  /** From 0 to below `count`. It follows from the seed and the number of draws before it. */
  draw(count: number): number {
    return (
      createHash("sha256")
        .update(`${this.#seed} ${this.#draws++}`)
        .digest()
        .readUInt32BE() % count
    );
  }

  oneOf<Value>(...values: readonly [Value, ...Value[]]): Value {
    return values[this.draw(values.length)] ?? values[0];
  }

  /** Ends Slipway, and starts it again at once, as a service manager does. */
  async restart(end: "kill" | "stop"): Promise<void> {
    const from = Date.now();
    await this.stage[end]();
    await this.stage.start(...SETTINGS);
    this.absences.push({ from, to: Date.now() });
  }

  /** Visitors come to a site that has become live. */
  async welcome(site: Site): Promise<void> {
    const crowd = new Crowd(site);
    this.crowds.set(site, crowd);
    this.open.add(site);
    crowd.come();
    // Slipway finds out that an application keeps files when it has written one.
    if (site.keepsFiles) await crowd.leaveItem();
  }

  /** The visitors of a site leave. Then it has to have each item that it has acknowledged, once, and no other. */
  async close(site: Site): Promise<void> {
    await this.crowds.get(site)?.leave();
    this.open.delete(site);
    if (!site.keepsFiles) return;
    const { length } = await this.expectItems(site, site.items);
    assert(
      length === site.items.length,
      `${site.title} has acknowledged ${site.items.length} items, and has ${length}.`,
    );
  }

  /** Returns all that it has. */
  async expectItems(site: Site, items: readonly string[]): Promise<readonly string[]> {
    if (site.name === "orders") {
      const isDone = async (): Promise<boolean> => (await this.read(site, "/open")).length === 0;
      await this.stage.until("The worker has done all orders.", isDone);
    }
    const kept = await this.read(site, "/items");
    const lost = items.filter((item) => !kept.includes(item)).length;
    assert(lost === 0, `${site.title} has lost ${lost} of ${items.length} items that it had acknowledged.`);
    return kept;
  }

  async read(site: Site, path: string): Promise<readonly string[]> {
    const lines = await this.crowds.get(site)?.read(path);
    refuse("Requests have failed", site.failures());
    return lines ?? [];
  }

  async expectGreeting(site: Site, greeting: string): Promise<void> {
    const got = await this.read(site, "/greeting");
    assert.deepEqual(
      got,
      [greeting],
      `${site.title} has to greet with "${greeting}", not with "${got.join("")}".`,
    );
  }

  /** What the programs of a site have noted. */
  diaryOf({ versions }: Site): readonly Entry[] {
    const isOwn = ({ version, files }: Entry): boolean =>
      versions.has(version) && files.startsWith(this.stage.data);
    return readDiary(this.team.diary).filter(isOwn);
  }

  /** The process that has last noted `what`, if it runs and is of the live version. */
  processOf(site: Site, what: Entry["what"]): number | undefined {
    const last = this.diaryOf(site).findLast((entry) => entry.what === what);
    return last !== undefined && last.version === site.live?.version && signal(last.pid, 0)
      ? last.pid
      : undefined;
  }

  /** The checks at the end of each day, when no command is under way. */
  async endDay(): Promise<void> {
    const open = [...this.crowds].filter(([site]) => this.open.has(site));
    const live = Object.fromEntries(open.map(([{ url, live }]) => [url, live?.deployment]));
    assert.deepEqual(await this.team.status(), live, "status does not say what the commands before it said.");
    const now = Date.now();
    for (const [, { heard }] of open) heard.clear();
    for (const [site, { streams, heard }] of open) {
      await this.stage.until(
        `The visitors of ${site.title} and their streams have reached what is live.`,
        () => {
          this.checkCalls(site);
          const isVisited = site.calls.some(({ from }) => from > now);
          return isVisited && streams.every((kind) => heard.get(kind) === site.live?.version);
        },
      );
      site.isDisturbed = false;
    }
  }

  checkCalls(site: Site): void {
    refuse("Requests have failed", site.failures());
    refuse("Visitors got something else than was said to be live", site.contradictions());
    const closed = this.crowds.get(site)?.closed.withoutReason ?? 0;
    assert(closed === 0, `A stream of ${site.title} was closed, although nothing was done to it.`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.crowds.values()].map((crowd) => crowd.leave()));
  }
}

/** Fails unless there are no findings. */
export function refuse(sentence: string, findings: readonly string[]): void {
  if (findings.length === 0) return;
  throw new Error([`${sentence} (${findings.length}):`, ...findings.slice(0, SHOWN_MAX)].join("\n    "));
}

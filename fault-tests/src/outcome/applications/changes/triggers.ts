/**
 * A newsletter is sent once for each event or scheduled time at which the current release has the trigger, and never otherwise. A
 * release changes the subscriber or the scheduled handler.
 */
import { type Context, event, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../../provider.ts";
import { MINUTE, type Scenario } from "../../scenario.ts";
import {
  type Definitions,
  expectOnce,
  providerSteps,
  RECOMMENDED,
  type Release,
  tags,
} from "../application.ts";
import {
  type Changes,
  type ChangingApplication,
  steadyTraffic,
  transition,
  type Versions,
  workMs,
} from "./change.ts";

type Kind = "subscriber" | "schedule";
/** The handler that has the trigger. The service "news" exists in every release. */
type Code = { readonly service: string; readonly name: string; readonly declaresRename?: true } | undefined;

const SCHEDULED_MINUTES = 6;
const published = event<Item>("article/published");
const inNews = { service: "news", name: "send" };
const inDigest = { service: "digest", name: "send" };

export const TRIGGER_CHANGES: Changes<Code> = {
  add: [undefined, inNews],
  remove: [inNews, undefined],
  "remove-service": [inDigest, undefined],
  rename: [inNews, { service: "news", name: "deliver" }],
  "declared-rename": [inNews, { service: "news", name: "deliver", declaresRename: true }],
  "move-to-new-service": [inNews, inDigest],
  "rename-service": [inDigest, { service: "bulletin", name: "send" }],
  "declared-service-rename": [inDigest, { service: "bulletin", name: "send", declaresRename: true }],
};

function define(
  kind: Kind,
  [v1, v2]: Versions<Code>,
  release: Release,
  send: (ctx: Context, item: Item) => Promise<void>,
): Definitions {
  const { from, to: code } = transition([v1, v2], release);
  const news = (extra = {}) => service("news", RECOMMENDED, { ping: async () => "pong", ...extra });
  if (code === undefined) return [news()];
  const former = release !== "v1" && v2?.declaresRename === true ? from : undefined;
  const rename = (part: "service" | "name") =>
    former && former[part] !== code[part] ? { renamedFrom: former[part] } : {};
  const schedule = { cron: `1-${SCHEDULED_MINUTES} 0 * * *`, overlap: "allow" } as const;
  const triggered = {
    [code.name]:
      kind === "subscriber"
        ? handler({ ...rename("name"), tags, on: published }, send)
        : handler({ ...rename("name"), schedule }, (ctx: Context) =>
            send(ctx, { subject: `edition-${ctx.schedule?.due.getUTCMinutes()}` }),
          ),
  };
  if (code.service === "news") return [news(triggered)];
  return [news(), service(code.service, { ...RECOMMENDED, ...rename("service") }, triggered)];
}

export function triggers(kind: Kind, scenario: Scenario, [v1, v2]: Versions<Code>): ChangingApplication {
  const mail = new Provider(scenario, "news", "send-newsletter");
  const { book } = providerSteps(scenario);
  const expected = new Set<string>();
  let hasTrigger = false;
  let isRetired = false;
  const events: Array<{ subject: string; at: number; hadTrigger: boolean; hasStarted: boolean }> = [];
  /** The times at which a command that added or removed the trigger was acknowledged. */
  const switches = new Set<number>();

  function setTrigger(isActive: boolean): void {
    if (isActive !== hasTrigger) switches.add(scenario.now);
    hasTrigger = isActive;
  }

  async function send(ctx: Context, item: Item): Promise<void> {
    await ctx.sleep(`${workMs(scenario)}ms`);
    await book(ctx, mail, item);
  }

  return {
    providers: [mail],
    definitions: (release) => define(kind, [v1, v2], release, send),
    intendedRemovals(release) {
      const { from, to } = transition([v1, v2], release);
      // A move removes the trigger from a service that remains.
      if (from === undefined || (to !== undefined && !(from === inNews && to === inDigest))) return [];
      return [kind === "subscriber" ? published.name : `${from.service}/${from.name}`];
    },
    deletedService: v1 === inDigest && v2 === undefined ? v1.service : undefined,
    onRetirement() {
      isRetired = true;
      setTrigger(false);
    },
    // Another service's rollback does not revive a retired service.
    onRelease: (release) => setTrigger(!isRetired && (release === "v2" ? v2 : v1) !== undefined),
    async traffic(client) {
      if (kind === "subscriber")
        return steadyTraffic(scenario, "article", async (subject) => {
          const { started } = await client.emit(published, { subject });
          events.push({ subject, at: scenario.now, hadTrigger: hasTrigger, hasStarted: started.length > 0 });
        });
      for (let minute = 1; minute <= SCHEDULED_MINUTES; minute++) {
        await scenario.sleep(minute * MINUTE - scenario.now);
        if (hasTrigger) expected.add(`edition-${minute}`);
      }
    },
    *audit() {
      // An event and a switch can share one write. Only the event's response then shows which of them came first.
      for (const { subject, at, hadTrigger, hasStarted } of events)
        if (switches.has(at) ? hasStarted : hadTrigger) expected.add(subject);
      for (const subject of expected) yield* expectOnce(mail, subject);
      for (const { subject } of mail.entries())
        if (!expected.has(subject)) yield { subject, problem: "a removed trigger has sent the newsletter" };
    },
  };
}

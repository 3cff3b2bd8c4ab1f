/** The newest requested version of an app is live in every region, with one database that has been migrated. */
import type { Client } from "@holdfast/client";
import { type Context, handler, object, type ObjectContext, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import { MINUTE, type Scenario, SECOND } from "../scenario.ts";
import { type Application, type Finding, providerSteps, RECOMMENDED, tags } from "./application.ts";

export function deployments(scenario: Scenario): Application {
  const databases = new Provider(scenario, "apps", "create-database");
  const migrations = new Provider(scenario, "apps", "migrate");
  const routers = {
    eu: new Provider(scenario, "regions", "route-eu"),
    us: new Provider(scenario, "regions", "route-us"),
  };
  const { book, bookWithUndo } = providerSteps(scenario);
  const subjects = scenario.subjects("app", 2);
  const newestVersion = (subject: string): number => scenario.between(`${subject}.versions`, 1, 4);

  const regions = service("regions", RECOMMENDED, {
    activate: handler({ tags }, (ctx: Context, { region, ...version }: Item & { region: "eu" | "us" }) =>
      book(ctx, routers[region], version),
    ),
  });
  const apps = object(
    "apps",
    { ...RECOMMENDED, concurrentUndos: true, lazyState: scenario.has("deployments.lazy-state") },
    {
      deploy: handler({ tags }, async (ctx: ObjectContext, version: Item) => {
        if ((await ctx.state.get("live")) === version.value) return;
        const database = await bookWithUndo(ctx, databases, version);
        await book(ctx, migrations, { ...version, value: database });
        const activate = (region: "eu" | "us"): Promise<string> =>
          ctx.call(
            regions.activate,
            { ...version, region },
            scenario.has("deployments.call-keys", 0.2)
              ? { idempotencyKey: `${version.subject}/${version.value}/${region}` }
              : {},
          );
        if (scenario.has("deployments.parallel")) await Promise.all([activate("eu"), activate("us")]);
        else {
          await activate("eu");
          await ctx.sleep("5s", "canary");
          await activate("us");
        }
        ctx.state.set("live", version.value);
      }),
    },
  );

  async function deployVersions(client: Client, subject: string): Promise<void> {
    for (let value = 1; value <= newestVersion(subject); value++) {
      const name = `${subject}.${value}`;
      if (value > 1) await scenario.sleepUpTo(name, scenario.pick(`${name}.pace`, [8 * SECOND, MINUTE]));
      const { invocationId } = await client.send(
        apps.deploy,
        subject,
        { subject, value },
        { singleton: "replace" },
      );
      scenario.trace(`${subject} requests version ${value} as ${invocationId}`);
    }
  }

  return {
    providers: [databases, migrations, ...Object.values(routers)],
    stepsToRerun: [migrations.step],
    definitions: () => [apps, regions],
    traffic: (client) => scenario.spread(subjects, (subject) => deployVersions(client, subject)),
    audit: () =>
      subjects.flatMap((subject) => [
        ...auditApp({ databases, migrations, routers }, subject, newestVersion(subject)),
      ]),
  };
}

type Providers = {
  readonly databases: Provider;
  readonly migrations: Provider;
  readonly routers: Record<string, Provider>;
};

function* auditApp(
  { databases, migrations, routers }: Providers,
  subject: string,
  newest: number,
): Iterable<Finding> {
  for (const router of Object.values(routers)) {
    const versions = router.entries(subject).map(({ value }) => Number(value));
    if (versions.some((version, index) => version < (versions[index - 1] ?? 0)))
      yield { subject, problem: "an older version replaced a newer one" };
    else if (versions.at(-1) !== newest) yield { subject, problem: "the newest version is not live" };
  }
  const [database, duplicate] = databases.entries(subject).filter(({ value }) => value === newest);
  if (duplicate !== undefined) yield { subject, problem: "the version has several databases" };
  if (database === undefined) yield { subject, problem: "the version has no database" };
  else if (!migrations.entries(subject).some(({ value }) => value === database.key))
    yield { subject, problem: "the database was not migrated" };
}

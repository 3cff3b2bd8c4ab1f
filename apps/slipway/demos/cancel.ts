import type { Demo } from "./demo.ts";
import { signal } from "./stage.ts";

export const cancel: Demo = {
  number: 11,
  name: "cancel",
  promise: "A deployment can be cancelled until it is live, and nothing of it goes on.",
  play: async (stage) => {
    const { client } = stage;
    const first = await stage.deploy("shop", { version: "one" });
    const building = await stage.begin("shop", { version: "two", build: stage.heldBuild("build") });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("build").length === 1);
    const at = Date.now();
    await client.cancel(building);
    await stage.awaitThat("It is cancelled: its build has ended.", () =>
      stage.buildsOf("build").every((pid) => !signal(pid, 0)),
    );
    stage.tell(`That took ${Date.now() - at} ms.`);
    const { status, failure } = await stage.ended(building);
    stage.see("Its page says who did it.", [status, failure?.code], ["cancelled", "cancelled_by_user"]);

    const starting = await stage.begin("shop", { version: "three", before: "while (true);" });
    await stage.awaitThat("Another one starts, and never becomes healthy.", async () =>
      (await client.deployment(starting)).steps.some(({ name }) => name.startsWith("healthy")),
    );
    await client.cancel(starting);
    await stage.awaitThat(
      "It is cancelled: its instances are gone.",
      async () => (await client.deployment(starting)).instances.length === 0,
    );

    const refused = await client.cancel(first.id).catch((error: { status: number }) => error.status);
    stage.see("What is live cannot be cancelled.", refused, 409);
    stage.see("It has had the visitors all the time.", (await stage.environment("shop")).live, first.id);
  },
};

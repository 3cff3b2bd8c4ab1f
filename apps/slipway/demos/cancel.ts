import type { Demo } from "./demo.ts";
import { signal } from "./stage.ts";

export const cancel: Demo = {
  number: 11,
  name: "cancel",
  promise: "A deployment can be cancelled until it is live. Cancelling it stops all of its processes.",
  play: async (stage) => {
    const { client } = stage;
    const first = await stage.deploy("shop", { version: "one" });
    const building = await stage.begin("shop", { version: "two", build: stage.heldBuild("build") });
    await stage.awaitThat("A deployment is being built.", () => stage.buildsOf("build").length === 1);
    const at = Date.now();
    await client.cancel(building);
    await stage.awaitThat("The deployment is cancelled, and its build has stopped.", () =>
      stage.buildsOf("build").every((pid) => !signal(pid, 0)),
    );
    stage.tell(`Cancellation took ${Date.now() - at} ms.`);
    const { status, failure } = await stage.ended(building);
    stage.see(
      "The deployment reports that a user cancelled it.",
      [status, failure?.code],
      ["cancelled", "cancelled_by_user"],
    );

    const starting = await stage.begin("shop", { version: "three", before: "while (true);" });
    await stage.awaitThat("Another deployment starts but never becomes healthy.", async () =>
      (await client.deployment(starting)).steps.some(({ name }) => name.startsWith("healthy")),
    );
    await client.cancel(starting);
    await stage.awaitThat(
      "That deployment is cancelled, and its instances are removed.",
      async () => (await client.deployment(starting)).instances.length === 0,
    );

    const refused = await client.cancel(first.id).catch((error: { status: number }) => error.status);
    stage.see("The live deployment cannot be cancelled.", refused, 409);
    stage.see("The first deployment is still live.", (await stage.environment("shop")).live, first.id);
  },
};

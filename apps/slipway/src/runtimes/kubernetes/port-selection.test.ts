import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { parseSlipwayJson } from "../../model/app-settings.ts";
import { exposedPorts } from "../../model/image-ports.ts";
import { clusterImageWarnings } from "../../model/image-warnings.ts";
import { k8sInstanceSpec, createRunPlan, baseInstanceSpec } from "../../model/run-plan.ts";
import { appPort } from "./desired-objects.ts";

const IMAGE = "registry.example/shop@sha256:" + "0".repeat(64);
const LABELS = { app: "shop" };

const declaring = (ports) => ({
  ports: Object.entries(ports).map(([number, name]) => ({
    containerPort: Number(number),
    ...(name && { name }),
  })),
});
const probing = (port) => ({ readinessProbe: { tcpSocket: { port } } });
const partial = (fields) => ({
  kind: "Deployment",
  spec: { template: { spec: { containers: [{ name: "app", ...fields }] } } },
});
const complete = (fields) => ({
  kind: "Deployment",
  metadata: { name: "shop" },
  spec: { selector: {}, template: { ...partial(fields).spec.template, metadata: { labels: LABELS } } },
});
const service = (...ports) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name: "shop" },
  spec: { selector: LABELS, ports },
});

function planFor(exposed, kubernetes, more = {}) {
  const [port, ...otherPorts] = exposedPorts(Object.fromEntries(exposed.map((each) => [`${each}/tcp`, {}])));
  const { app: settings } = parseSlipwayJson(JSON.stringify({ kubernetes, ...more }));
  const built = { artifact: {}, image: IMAGE, imageConfig: { port, otherPorts }, start: "", settings };
  return createRunPlan(built, [{ name: "eu", takes: "images" }]);
}

/** Returns the selected port, followed by the other candidates if it is a guess. */
function select(...input) {
  const plan = planFor(...input);
  const spec = { deployment: "shop-1", ...baseInstanceSpec(plan), ...k8sInstanceSpec(plan, {}) };
  if (spec.portGuess) assert.equal(spec.portGuess.port, appPort(spec));
  return [appPort(spec), ...(spec.portGuess?.others ?? [])];
}

describe("a complete manifest", () => {
  it("selects the exposed port that its probe uses", () => {
    assert.deepEqual(select([80, 8081], [complete(probing(8081))]), [8081, 80]);
    assert.doesNotMatch(planFor([80, 8081], [complete(probing(8081))]).patchWarnings.join(), /port/);
    assert.deepEqual(
      select([2222, 3001], [complete({ ...declaring({ 2222: "", 3001: "" }), ...probing(3001) })]),
      [3001, 2222],
    );
  });

  it("keeps the image's port if the probe may use a management port", () => {
    assert.deepEqual(select([8080], [complete(probing(8081))]), [8080, 8081]);
    const both = complete({ ...declaring({ 8080: "", 8081: "" }), ...probing(8081) });
    assert.deepEqual(select([8080, 8081], [both]), [8080, 8081]);
    const named = complete({ ...declaring({ 8081: "management" }), ...probing("management") });
    assert.deepEqual(select([8080, 8081], [named]), [8080]);
  });

  it("skips ports with another purpose", () => {
    for (const ports of [
      { 22: "ssh", 3001: "ui" },
      { 22: "", 3001: "" },
      { 2222: "git-ssh", 3001: "" },
      { 80: "metrics", 3001: "" },
    ])
      assert.deepEqual(select(Object.keys(ports), [complete(declaring(ports))]), [3001]);
    assert.deepEqual(select([22, 3001], [complete({})]), [3001]);
    const targets = service({ name: "ssh", port: 2222 }, { name: "main", port: 80, targetPort: 3001 });
    assert.deepEqual(select([], [complete({}), targets]), [3001]);
  });

  it("prefers an HTTP name, and treats only http and web as certain", () => {
    assert.deepEqual(select([], [complete(declaring({ 81: "peers", 82: "ui" }))]), [82, 81]);
    assert.deepEqual(select([], [complete(declaring({ 81: "peers", 82: "http" }))]), [82]);
    assert.deepEqual(select([], [complete({}), service({ port: 81 }, { port: 82 })]), [81, 82]);
    assert.deepEqual(select([80, 82], [complete(declaring({ 82: "" }))]), [82]);
  });

  it("does not replace a declared HTTPS port with an exposed one", () => {
    const readinessProbe = { httpGet: { port: 8443, scheme: "HTTPS" } };
    const server = complete({ ...declaring({ 8443: "" }), readinessProbe });
    assert.throws(() => select([80, 8443], [server]), { code: "settings_invalid" });
  });

  it("uses its only port regardless of the name", () => {
    assert.deepEqual(select([], [complete(declaring({ 5432: "" }))]), [5432]);
  });
});

describe("an image without a complete manifest", () => {
  it("keeps the port that earlier releases selected, with a warning", () => {
    assert.deepEqual(select([3001, 22]), [22, 3001]);
    assert.deepEqual(select([22, 3001], [partial(declaring({ 22: "ssh", 3001: "ui" }))]), [22, 3001]);
    assert.deepEqual(select([80, 8081], [partial(probing(8081))]), [80, 8081]);
    assert.match(clusterImageWarnings(planFor([80, 8081])).join(), /port 80 .*port 8081\. Set "port"/);
  });

  it("gets no warning if the port is set or only one can serve HTTP", () => {
    assert.deepEqual(select([80, 8081], undefined, { port: 8081 }), [8081]);
    assert.deepEqual(select([80, 8081], [partial({})], { port: 80 }), [80]);
    assert.deepEqual(select([22, 80, 443]), [80]);
  });
});

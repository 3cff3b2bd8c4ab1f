import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { parseSlipwayJson } from "../../model/app-settings.ts";
import { createRunPlan } from "../../model/run-plan.ts";

const IMAGE = "registry.example/shop@sha256:" + "0".repeat(64);
const MAIL = { workers: [{ name: "mail", start: "mail", count: 1 }] };

const deployment = (name, pod, more = {}) => ({
  kind: "Deployment",
  ...(name && { metadata: { name } }),
  spec: { ...more, template: { spec: pod } },
});
const app = (fields) => ({ containers: [{ name: "app", ...fields }] });

function warningsOf(kubernetes, built = {}) {
  const { app: settings } = parseSlipwayJson(JSON.stringify({ kubernetes }));
  const all = { artifact: {}, image: IMAGE, imageConfig: { port: 8080 }, start: "", settings, ...built };
  return createRunPlan(all, [{ name: "eu", takes: "images" }]).patchWarnings?.join("\n") ?? "";
}

describe("a patch gets a warning", () => {
  it("if it defines the readiness of a worker", () => {
    const probed = app({ readinessProbe: { exec: { command: ["true"] } } });
    assert.match(
      warningsOf([deployment("mail", probed, { minReadySeconds: 40 })], MAIL),
      /readinessProbe and minReadySeconds of the worker "mail" cannot delay the switch/,
    );
    for (const other of [deployment(undefined, probed), deployment("web", probed, { minReadySeconds: 40 })])
      assert.doesNotMatch(warningsOf([other], MAIL), /cannot delay/);
  });

  it("if it refers to the variables of service links without enabling them", () => {
    const pod = app({
      env: [
        { name: "OWN_SERVICE_HOST", value: "db" },
        {
          name: "URL",
          value: "$(CATALOG_SERVICE_HOST) $(OWN_SERVICE_HOST) $(KUBERNETES_SERVICE_HOST) $(PORT)",
        },
      ],
      command: ["sh", "-c", "run ${DB_SERVICE_PORT_SQL} $DB_PORT_5432_TCP_ADDR $(CACHE_PORT) $ADMIN_PORT"],
    });
    assert.match(
      warningsOf([deployment(undefined, pod)]),
      /refers to CATALOG_SERVICE_HOST, DB_SERVICE_PORT_SQL, DB_PORT_5432_TCP_ADDR, CACHE_PORT, but/,
    );
    const enabled = deployment(undefined, { enableServiceLinks: true });
    assert.doesNotMatch(warningsOf([deployment("web", pod), enabled]), /service links/);
  });

  for (const kind of ["Ingress", "HTTPRoute"])
    it(`that the access rules of its ${kind} do not apply`, () => {
      assert.match(
        warningsOf([{ apiVersion: "v1", kind, metadata: { name: "shop" } }]),
        /access rules.*do not apply.*every path/,
      );
    });

  it("if an init container can block the release command", () => {
    const pod = { initContainers: [{ name: "wait", image: "<app>" }] };
    assert.match(
      warningsOf([deployment(undefined, pod)], { release: "migrate" }),
      /blocks the release.*name: web/,
    );
    assert.doesNotMatch(warningsOf([deployment(undefined, pod)]), /blocks/);
    assert.doesNotMatch(warningsOf([deployment("web", pod)], { release: "migrate" }), /blocks/);
  });
});

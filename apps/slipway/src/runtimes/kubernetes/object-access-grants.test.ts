import assert from "node:assert/strict";
import { it } from "node:test";

import { maskMissingK8sRefs } from "../../model/patch/kubernetes-references.ts";
import { ApiError } from "./cluster-api.ts";
import { checkPatchRefGrants } from "./object-access-grants.ts";

const ofPods = (spec) => ({ kind: "Deployment", spec: { template: { spec } } });
const inApp = (fields) => ofPods({ containers: [{ name: "app", ...fields }] });

it("an optional object needs a grant only if it exists, and references to an absent one are renamed", async () => {
  const call = async (path) =>
    path === "Secret foreign" ? { metadata: {} } : Promise.reject(new ApiError(404, ""));
  const namespace = { name: "apps", pathOf: (kind, name) => `${kind} ${name}`, api: { call } };
  const optional = (name) => ({ name, optional: true });
  const patchWith = (name) => [
    inApp({
      env: [{ name: "gone", valueFrom: { secretKeyRef: { ...optional(name), key: "gone" } } }],
      envFrom: [
        { secretRef: optional(name) },
        { secretRef: optional("foreign") },
        { configMapRef: { name: "gone" } },
        { configMapRef: optional("gone") },
      ],
    }),
    ofPods({
      volumes: [
        { name: "gone", secret: { secretName: name, optional: true } },
        { name: "all", projected: { sources: [{ secret: optional(name) }] } },
      ],
    }),
  ];
  const patch = patchWith("gone");
  const { missing, absent } = await checkPatchRefGrants(namespace, {
    cluster: { patch, place: "shop/test" },
  });
  assert.deepEqual(
    missing.map(({ kind, name }) => `${kind} ${name}`),
    ["Secret foreign", "ConfigMap gone"],
  );
  assert.deepEqual(maskMissingK8sRefs(patch, absent), patchWith("slipway-absent-optional-object"));
});

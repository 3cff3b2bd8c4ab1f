import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { readImageSettings } from "../../builders/image-settings.ts";
import { parseSlipwayJson } from "../../model/app-settings.ts";
import { K8S_PATCH_FILE } from "../../model/patch/kubernetes-patch.ts";
import { k8sPatchRefs } from "../../model/patch/kubernetes-references.ts";
import { toStoredK8sPatch } from "../../model/patch/parse-kubernetes-patch.ts";
import { createRunPlan } from "../../model/run-plan.ts";
import { buildK8sManifests, toK8sWorkload } from "./desired-objects.ts";
import { grantListCoversEnvironment } from "./object-access-grants.ts";

const SITE = { region: "eu", identity: "secret", graceMs: 30_000 };
const PULL = { reference: "registry.example/shop@sha256:" + "0".repeat(64) };
const SPEC = { deployment: "shop-1", host: "shop.localhost", artifact: "", image: PULL.reference, start: "" };
const APPARMOR = "container.apparmor.security.beta.kubernetes.io/app";
const PAGE = join(import.meta.dirname, "../../../../../docs/slipway/kubernetes-manifests.md");

const objectsOf = (spec, role = "web", pull = PULL) =>
  Object.fromEntries(
    buildK8sManifests(SITE, toK8sWorkload(SITE, { ...SPEC, ...spec }, role), pull).map((each) => [
      each.kind,
      each,
    ]),
  );
const podPatch = (spec) => [{ kind: "Deployment", spec: { template: { spec } } }];

function patchIn(yaml) {
  const folder = new TemporaryDirectory().path;
  writeFileSync(join(folder, K8S_PATCH_FILE), yaml);
  return parseSlipwayJson(JSON.stringify(readImageSettings(folder))).app.kubernetes;
}

describe("the objects of a program", () => {
  it("have valid Kubernetes names that differ between programs", () => {
    const deployment = `${"a".repeat(58)}-1`;
    const names = [{ worker: "a_" }, { worker: "a-" }, { worker: "web" }, {}].map(
      (each) => toK8sWorkload(SITE, { ...SPEC, deployment, ...each }, each.worker ? "worker" : "web").name,
    );
    names.push(toK8sWorkload({ ...SITE, region: "us" }, { ...SPEC, deployment }, "web").name);
    assert.equal(new Set(names).size, 5);
    for (const name of names) assert.match(name, /^[a-z0-9][a-z0-9-]{0,51}[a-z0-9]$/);
  });

  it("contain the command verbatim, and the image's port and user", () => {
    const { spec } = objectsOf({
      start: "run $(date) $$",
      cpus: 0.25,
      cluster: { port: 80, user: "1000:1000" },
    }).Deployment.spec.template;
    assert.partialDeepStrictEqual(spec.containers[0], {
      command: ["/bin/sh", "-c", "run $$(date) $$$$"],
      ports: [{ containerPort: 80 }],
      resources: { limits: { cpu: "250m" } },
    });
    assert.deepEqual([spec.securityContext.runAsUser, spec.securityContext.sysctls.length], [undefined, 1]);
    assert.equal(
      objectsOf({ cluster: { user: "0:0" } }).Deployment.spec.template.spec.securityContext.runAsUser,
      65_532,
    );
  });

  it("do not restart pods when the registry password changes", () => {
    const [one, other] = ["a", "b"].map((password) =>
      objectsOf({}, "web", { ...PULL, credentials: { username: "u", password } }),
    );
    assert.deepEqual(one.Deployment, other.Deployment);
    assert.deepEqual(JSON.parse(atob(other.Secret.data[".dockerconfigjson"])), {
      auths: { "registry.example": { auth: btoa("u:b") } },
    });
  });
});

describe("a patch", () => {
  it("behaves as its documentation describes", () => {
    const patch = patchIn(/```yaml\n(.*?)```/s.exec(readFileSync(PAGE, "utf8"))[1]);
    const spec = { cluster: { patch }, count: 2, cpus: 1 };
    const [web, mail, release] = [
      objectsOf(spec),
      objectsOf({ ...spec, worker: "mail" }, "worker"),
      objectsOf(spec, "release"),
    ];
    for (const {
      spec: { template },
    } of [web.Deployment, mail.Deployment, release.Job]) {
      assert.partialDeepStrictEqual(template.spec, {
        serviceAccountName: "shop",
        nodeSelector: { pool: "apps" },
      });
      assert.equal(template.spec.automountServiceAccountToken, undefined);
      assert.equal(template.spec.containers[0].envFrom.length, 2);
    }
    const limits = [web, mail].map(
      (each) => each.Deployment.spec.template.spec.containers[0].resources.limits,
    );
    assert.deepEqual(limits, [{ cpu: "1000m" }, { cpu: "1000m", memory: "2Gi" }]);
    const { name } = web.Deployment.metadata;
    assert.partialDeepStrictEqual(web.HorizontalPodAutoscaler.spec, {
      minReplicas: 2,
      maxReplicas: 10,
      scaleTargetRef: { name },
    });
    assert.deepEqual(web.PodDisruptionBudget.spec.selector, web.Deployment.spec.selector);
    assert.deepEqual(Object.keys(mail), ["Secret", "Deployment"]);
  });

  it("adds no probes to a command, and no capabilities to its own containers", () => {
    const livenessProbe = { httpGet: { port: "web" } };
    const containers = [
      { name: "app", livenessProbe },
      { name: "proxy", securityContext: { capabilities: { drop: null } } },
    ];
    const pod = objectsOf({ cluster: { patch: toStoredK8sPatch(podPatch({ containers })) } }, "release").Job
      .spec.template.spec;
    const [[app], [proxy]] = [pod.containers, pod.initContainers];
    assert.equal(app.livenessProbe, undefined);
    assert.deepEqual(proxy.securityContext, {
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
    });
  });

  it("is rejected, naming the field, if it would gain access to the node or to other owners' objects", () => {
    const inApp = (fields) => podPatch({ containers: [{ name: "app", ...fields }] });
    for (const [patch, message] of [
      [podPatch({ hostNetwork: true }), /spec\.template\.spec\.hostNetwork is not allowed/],
      [podPatch({ nodeName: "a" }), /nodeName is not allowed/],
      [
        podPatch({ volumes: [{ name: "a", hostPath: { path: "/" } }] }),
        /volumes\[0\]\.hostPath is not allowed/,
      ],
      [podPatch({ securityContext: { runAsUser: 0 } }), /would run the container as root/],
      [podPatch({ securityContext: null }), /securityContext/],
      [podPatch({ automountServiceAccountToken: null }), /automount/],
      [inApp({ securityContext: { privileged: true } }), /full access to the node/],
      [inApp({ securityContext: { capabilities: { add: ["SYS_ADMIN"] } } }), /privileges on the node/],
      [inApp({ ports: [{ containerPort: 1, hostPort: 1 }] }), /hostPort/],
      [inApp({ livenessProbe: { httpGet: { host: "other.example" } } }), /another host/],
      [
        [{ kind: "Deployment", metadata: { labels: { "slipway/owner": "x" } } }],
        /do not begin with "slipway\/"/,
      ],
      [[{ kind: "Deployment", sharedWith: [] }], /sharedWith is not allowed/],
      [[{ kind: "Job", metadata: { name: "release" } }], /metadata\.name is not allowed/],
      [
        [{ kind: "Job", spec: { template: { metadata: { annotations: { [APPARMOR]: "unconfined" } } } } }],
        /AppArmor/,
      ],
      [[{ kind: "RoleBinding" }], /kind: must be one of Deployment, /],
    ])
      assert.throws(() => toStoredK8sPatch(patch), { code: "settings_invalid", message });
    assert.throws(() => patchIn("kind: Job\n\tpassword: hunter2"), {
      message: /^slipway\.kubernetes\.yaml: line \d is not valid YAML \(\w+\)\.$/,
    });
    assert.deepEqual(patchIn("# nothing yet\n---\n"), []);
  });

  it("is rejected if it targets a process that does not exist", () => {
    const planWith = (name) => {
      const settings = { kubernetes: [{ kind: "Deployment" }, { kind: "Deployment", metadata: { name } }] };
      const built = { artifact: {}, image: SPEC.image, workers: [{ name: "mail" }], settings };
      return createRunPlan(built, [{ name: "eu", takes: "images" }]);
    };
    for (const name of ["web", "mail"]) assert.deepEqual(planWith(name).regions, ["eu"]);
    assert.throws(() => planWith("shop"), {
      code: "settings_invalid",
      message: /Deployment shop: .* \(web, mail\)/,
    });
  });

  it("needs a grant for every object that it refers to", () => {
    const valueFrom = { secretKeyRef: { name: "a", key: "k" } };
    const sources = [{ secret: { name: "e" } }, { serviceAccountToken: { path: "t" } }];
    const patch = podPatch({
      initContainers: [
        { name: "x", env: [{ name: "A", valueFrom }], envFrom: [{ configMapRef: { name: "b" } }] },
      ],
      volumes: [
        { secret: { secretName: "c" } },
        { persistentVolumeClaim: { claimName: "d" } },
        { projected: { sources } },
      ],
      imagePullSecrets: [{ name: "f" }],
    });
    assert.equal(
      k8sPatchRefs(toStoredK8sPatch(patch))
        .map(({ kind, name }) => `${kind} ${name}`)
        .join(),
      "ServiceAccount default,Secret a,ConfigMap b,Secret c,PersistentVolumeClaim d,Secret e,Secret f",
    );
    const grants = ["shop", "blog, shop/test", "*", "shop/production", "shop-api", "", undefined];
    assert.deepEqual(
      grants.map((grant) => grantListCoversEnvironment(grant, "shop/test")),
      [true, true, true, false, false, false, false],
    );
  });
});

describe("node autoscalers", () => {
  const [KARPENTER, AUTOSCALER] = [
    "karpenter.sh/do-not-disrupt",
    "cluster-autoscaler.kubernetes.io/safe-to-evict",
  ];
  const requests = ({ spec }) =>
    [KARPENTER, AUTOSCALER].map((key) => spec.template.metadata.annotations[key]);

  it("are asked not to evict release commands and scheduled commands, unless the patch allows it", () => {
    const patch = patchIn(
      `kind: Job\nspec: { template: { metadata: { annotations: { ${KARPENTER}: "false" } } } }`,
    );
    for (const role of ["release", "scheduled"]) {
      assert.deepEqual(requests(objectsOf({}, role).Job), ["true", "false"]);
      assert.deepEqual(requests(objectsOf({ cluster: { patch } }, role).Job), ["false", "false"]);
    }
    assert.deepEqual(requests(objectsOf({}).Deployment), [undefined, undefined]);
  });
});

describe('"livenessTimeout"', () => {
  const settings = (json) => parseSlipwayJson(JSON.stringify(json)).app;
  const probeOf = (spec, role = "web") =>
    objectsOf(spec, role).Deployment.spec.template.spec.containers[0].livenessProbe;

  it("gives only the web process a probe, and yields to the patch", () => {
    const { health, livenessTimeoutMs } = settings({ health: "/up", livenessTimeout: "1m" });
    const spec = { health, livenessTimeoutMs, port: 8080 };
    assert.partialDeepStrictEqual(probeOf(spec), {
      httpGet: { path: "/up", port: 8080 },
      periodSeconds: 10,
      failureThreshold: 7,
    });
    assert.equal(probeOf({ health }), undefined);
    assert.equal(probeOf({ ...spec, worker: "mail" }, "worker"), undefined);
    const livenessProbe = { exec: { command: ["check"] } };
    const patch = podPatch({ containers: [{ name: "app", livenessProbe }] });
    assert.deepEqual(probeOf({ ...spec, cluster: { patch } }), livenessProbe);
  });

  it("requires an HTTP health check", () => {
    for (const others of [{}, { health: "/up", protocol: "h2c" }])
      assert.throws(() => settings({ livenessTimeout: "1m", ...others }), /requires "health"/);
  });
});

import assert from "node:assert/strict";
import { it } from "node:test";

import { selectProxy } from "./proxy-choice.ts";

it("chooses the variable by scheme, in upper or lower case", () => {
  const environment = { https_proxy: "secure.example:3128", HTTP_PROXY: "socks5://plain.example" };
  const chosen = ["https://a.example", "http://a.example", "https://127.0.0.1:6443", "https://localhost"].map(
    (url) => selectProxy(new URL(url), environment)?.href,
  );
  assert.deepEqual(chosen, ["http://secure.example:3128/", "socks5://plain.example", undefined, undefined]);
  assert.throws(
    () => selectProxy(new URL("https://a.example"), { HTTPS_PROXY: "ftp://ada:hunter2@p.example" }),
    {
      message: "HTTPS_PROXY must be an http, https or socks5 URL",
    },
  );
});

it("applies NO_PROXY to domains, ports, addresses and ranges", () => {
  for (const [NO_PROXY, direct, proxied] of [
    ["x, A.example", ["a.example", "b.a.example:8443"], ["ba.example"]],
    [".a.example,*.b.example", ["x.a.example", "x.b.example"], ["a.example", "b.example"]],
    ["a.example:443", ["a.example"], ["a.example:6443"]],
    [
      "192.0.2.0/25,198.51.100.7:6443,1/99",
      ["192.0.2.9", "198.51.100.7:6443"],
      ["192.0.2.200", "198.51.100.7"],
    ],
    ["2001:db8::/48,[2001:db8:1::1]:443", ["[2001:db8::5]", "[2001:db8:1::1]"], ["[2001:db8:1::2]"]],
    ["*", ["a.example"], []],
  ] as const) {
    const isDirect = (host: string): boolean =>
      selectProxy(new URL(`https://${host}`), { HTTPS_PROXY: "p.example", NO_PROXY }) === undefined;
    assert.deepEqual([...direct, ...proxied].filter(isDirect), direct, NO_PROXY);
  }
});

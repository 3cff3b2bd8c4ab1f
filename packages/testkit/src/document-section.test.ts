import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { withSection } from "./document-section.ts";

describe("a generated section", () => {
  const page = withSection("# Reliability\n", "fuzz", "one");

  it("is appended to a page that lacks its markers", () => {
    assert.equal(page, "# Reliability\n\n<!-- fuzz:begin -->\n\none\n\n<!-- fuzz:end -->\n");
  });

  it("replaces only the text between its markers", () => {
    const around = `${page}\nBehind it.\n`;
    assert.equal(withSection(around, "fuzz", "two"), around.replace("one", "two"));
  });

  it("leaves other sections unchanged", () => {
    const both = withSection(page, "fault-tests", "kills");
    assert.equal(withSection(both, "fuzz", "two"), both.replace("one", "two"));
  });
});

/** A simulated console user who works with the mouse or with the keyboard alone. Counts the user's clicks. */
import assert from "node:assert/strict";

import type { Locator, Page } from "playwright-core";

/** Greater than the number of tab stops on any page. */
const TABS_MAX = 400;

export class Operator {
  readonly page: Page;
  /** The number of clicks since the overview was loaded. With the keyboard, Enter counts as a click and Tab does not. */
  clicks = 0;
  readonly #url: string;
  readonly #usesKeys: boolean;

  constructor(page: Page, url: string, usesKeys: boolean) {
    this.page = page;
    this.#url = url;
    this.#usesKeys = usesKeys;
  }

  /** Reloads the overview, so that nothing is open or focused. */
  async begin(): Promise<void> {
    await this.page.goto("about:blank");
    await this.page.goto(this.#url);
    await this.page.getByRole("heading", { name: /^In flight \d+$/ }).waitFor();
    this.clicks = 0;
  }

  async use(target: Locator): Promise<void> {
    this.clicks += 1;
    if (!this.#usesKeys) return target.click();
    await this.#tabTo(target);
    await this.page.keyboard.press("Enter");
  }

  link(name: string | RegExp, within: Page | Locator = this.page): Promise<void> {
    return this.use(within.getByRole("link", { name, exact: true }).first());
  }

  button(name: string | RegExp, within: Page | Locator = this.page): Promise<void> {
    return this.use(within.getByRole("button", { name, exact: true, disabled: false }));
  }

  /** Opens a page from the navigation. On a phone, some of the links are in the "More" menu. */
  async goTo(name: string): Promise<void> {
    const pages = this.page.getByRole("navigation");
    if (!(await pages.getByRole("link", { name }).isVisible())) await this.button("More", pages);
    // The name of a link ends with its count.
    await this.link(new RegExp(`^${name}\\b`), pages);
  }

  /** Replaces the contents of the field. */
  async type(field: Locator, text: string): Promise<void> {
    if (this.#usesKeys) await this.#tabTo(field);
    else await this.use(field);
    await this.page.keyboard.press("ControlOrMeta+A");
    await this.page.keyboard.type(text);
  }

  /** Waits until the text is visible. */
  sees(text: string | RegExp, within: Page | Locator = this.page): Promise<void> {
    return within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  async #tabTo(target: Locator): Promise<void> {
    const element = await target.filter({ visible: true }).elementHandle();
    for (let tabs = 0; !(await element.evaluate((one) => one === document.activeElement)); tabs++) {
      assert.ok(tabs < TABS_MAX, `Tab does not reach ${target}`);
      await this.page.keyboard.press("Tab");
    }
  }
}

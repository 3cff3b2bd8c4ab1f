/** Helpers that open browser tabs and check pages for usability problems. */
import { until } from "@holdfast/testkit";
import axe from "axe-core";
import type { Browser, BrowserContextOptions, Locator, Page, Request } from "playwright-core";

/** A generous timeout for busy machines. */
const PATIENCE_MS = 90_000;

export const WIDE = { viewport: { width: 1360, height: 900 } };
const LOOKS = [
  ["wide and light", WIDE.viewport, "light"],
  ["on a phone", { width: 390, height: 844 }, "light"],
  ["wide and dark", WIDE.viewport, "dark"],
] as const;

type TabOptions = {
  readonly browser: Browser;
  /** Receives the browser's page errors and console errors. */
  readonly complaints: string[];
  readonly look?: BrowserContextOptions;
  /** Requests to these URLs fail, as they do behind some proxies. */
  readonly blocked?: readonly string[];
};

export async function openTab({ browser, complaints, look = WIDE, blocked = [] }: TabOptions): Promise<Page> {
  const context = await browser.newContext(look);
  for (const address of blocked) await context.route(address, (route) => route.abort());
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE_MS);
  page.on("pageerror", ({ message }) => complaints.push(message));
  page.on("console", (message) => {
    // Ignore failed requests. The server may reject a request, and the page reports that itself.
    if (message.type() === "error" && !message.text().startsWith("Failed to load"))
      complaints.push(message.text());
  });
  return page;
}

/** Makes a tab poll five times as often, by shortening timers of 1 to 10 seconds. Other timers are unchanged. */
export async function speedUpPolling(page: Page): Promise<Page> {
  await page.addInitScript(() => {
    const wait = setTimeout.bind(globalThis);
    globalThis.setTimeout = (then, ms = 0) => wait(then, ms >= 1_000 && ms <= 10_000 ? ms / 5 : ms);
  });
  return page;
}

/**
 * Returns the accessibility violations and horizontal overflow of the given pages, in the light theme, the dark theme and at
 * phone size. `prepare` can expand content that is initially collapsed.
 *
 * @param open Opens a tab. All of its requests must finish, because the check waits until none is in flight.
 * @param url The base URL. Each path is appended after a "#".
 */
export async function findUsabilityIssues(
  open: (look: BrowserContextOptions) => Promise<Page>,
  url: string,
  paths: readonly string[],
  prepare: (page: Page, path: string) => Promise<void> = async () => {},
): Promise<readonly string[]> {
  const found: string[] = [];
  const page = await open(WIDE);
  const atRest = watchRequests(page);
  await page.evaluate(axe.source);
  for (const path of paths) {
    await page.goto(`${url}/#${path}`);
    await atRest();
    await heading(page);
    await prepare(page, path);
    await atRest();
    for (const [look, viewport, colorScheme] of LOOKS) {
      await page.setViewportSize(viewport);
      await page.emulateMedia({ colorScheme });
      for (const fault of await page.evaluate(faultsOfPage)) found.push(`${path}, ${look}: ${fault}`);
    }
  }
  await page.context().close();
  return found;
}

/** Runs in the browser. */
async function faultsOfPage(): Promise<readonly string[]> {
  const { violations } = await globalThis.axe.run({ resultTypes: ["violations"] });
  const faults = violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join("\n")}`);
  const { scrollWidth, clientWidth } = document.documentElement;
  return scrollWidth === clientWidth ? faults : [...faults, "can be scrolled sideways"];
}

/** Returns a function that waits until the page has rendered all responses and has stopped sending requests. */
function watchRequests(page: Page): () => Promise<void> {
  const underWay = new Set<Request>();
  let ended = 0;
  const end = (request: Request): void => {
    underWay.delete(request);
    ended += 1;
  };
  page.on("request", (request) => underWay.add(request));
  page.on("requestfinished", end).on("requestfailed", end);
  return async () => {
    await until(async () => {
      const before = ended;
      // A component sends its request one frame after it is rendered.
      for (let frame = 0; frame < 3; frame++)
        await page.evaluate(() => new Promise(globalThis.requestAnimationFrame));
      return underWay.size === 0 && ended === before;
    }, "the end of all requests");
  };
}

/** Waits for the page with this heading. */
export async function heading(page: Page, text?: string | RegExp): Promise<void> {
  await page.getByRole("heading", { level: 1, ...(text === undefined ? {} : { name: text }) }).waitFor();
}

/** Waits for the page with this sentence below its heading. */
export async function summary(page: Page, text: string | RegExp): Promise<void> {
  await page.locator(".page-head .summary").filter({ hasText: text }).waitFor();
}

/** Drags the pointer across a chart, between two positions from 0 to 1. */
export async function dragAcross(chart: Locator, from: number, to: number): Promise<void> {
  await chart.scrollIntoViewIfNeeded();
  const { x, y, width, height } = await chart.boundingBox();
  const { mouse } = chart.page();
  await mouse.move(x + from * width, y + height / 2);
  await mouse.down();
  await mouse.move(x + to * width, y + height / 2, { steps: 3 });
  await mouse.up();
}

/** Clicks the button with this name. A string must match the whole name. */
export function press(within: Page | Locator, name: string | RegExp): Promise<void> {
  return within.getByRole("button", { name, exact: true }).click();
}

/** Clicks the button "NAME…", and then the button that confirms the action in its dialog. */
export async function pressAndConfirm(
  within: Page | Locator,
  name: string,
  yes: string = name,
): Promise<void> {
  await press(within, `${name}…`);
  await press(("page" in within ? within.page() : within).getByRole("dialog").last(), yes);
}

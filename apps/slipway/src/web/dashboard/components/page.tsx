/** A page of the dashboard, with the CLI command that returns the same data. */
import { UI_BASE_URL, PageLayout, type PageLayoutProps } from "@holdfast/ui";
import { shellQuote } from "@holdfast/ui/text";
import type { JSX } from "preact";

/** The addresses at which the CLI finds a local Slipway without `--url`. */
const DEFAULT_ADDRESSES = ["http://localhost:7070", "http://127.0.0.1:7070"];

type PageProps = Omit<PageLayoutProps, "heading" | "commands"> & {
  /** Defaults to the title. */
  readonly heading?: PageLayoutProps["heading"];
  /** The arguments of the equivalent `slipway` command. */
  readonly cli?: readonly string[];
};

export function DashboardPage({ title, heading = title, cli, ...rest }: PageProps): JSX.Element {
  const address = DEFAULT_ADDRESSES.includes(UI_BASE_URL) ? [] : ["--url", UI_BASE_URL];
  const commands =
    cli === undefined
      ? []
      : [{ name: "CLI", command: ["slipway", ...cli, ...address].map(shellQuote).join(" ") }];
  return <PageLayout title={`${title} · Slipway`} heading={heading} commands={commands} {...rest} />;
}

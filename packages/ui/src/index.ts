/** The components shared by Holdfast's console and Slipway's dashboard. Their styles are in `styles.css`. For browsers only. */
export { ChartGroup, ChartPlaceholders } from "./charts/chart-group.tsx";
export { failureTone, type ChartLine, type ChartMarker, type ChartSpec } from "./charts/chart-spec.ts";
export {
  estimatedCounts,
  ratesOf,
  rateUnitOf,
  sharesOf,
  totalOf,
  valuesOf,
  type Intervals,
  type Values,
} from "./charts/intervals.ts";
export { Sparkline } from "./charts/sparkline.tsx";
export {
  lengthOf,
  PRESETS,
  queryOf,
  refreshMsOf,
  timeRangeOf,
  TimeRangePicker,
  ZoomBar,
  type TimeRange,
} from "./charts/time-range.tsx";
export { CommandLine } from "./components/command-line.tsx";
export { CopyButton } from "./components/copy-button.tsx";
export { Dialog, DismissButton } from "./components/dialog.tsx";
export { EmptyState } from "./components/empty-state.tsx";
export { Facts, type Fact } from "./components/facts.tsx";
export { fieldOf } from "./components/form-field.ts";
export { Form, VERBATIM_TEXT } from "./components/form.tsx";
export { Icon } from "./components/icon.tsx";
export { isComposing } from "./components/input-events.ts";
export { Name } from "./components/name.tsx";
export { Question } from "./components/question.tsx";
export { REASON_FIELD, ReasonField } from "./components/reason-field.tsx";
export { Section } from "./components/section.tsx";
export { Sentence } from "./components/sentence.tsx";
export { Badge, StateMark, type Mark, type State } from "./components/state-mark.tsx";
export { Tabs, type Tab } from "./components/tabs.tsx";
export { Timeline, Track, type Fill, type Scale, type Span } from "./components/timeline.tsx";
export { useConfirmation } from "./components/use-confirmation.tsx";
export type { NavigationCount, NavigationEntry } from "./layout/navigation.tsx";
export { goTo, linkTo, placeOf, queryText, usePlace, type Place } from "./layout/place.ts";
export { ADDRESS, defineSession } from "./layout/session.ts";
export { Sheet, type PageCommand, type SheetProps } from "./layout/sheet.tsx";
export { Shell } from "./layout/shell.tsx";
export { SignIn } from "./layout/sign-in.tsx";
export { applyTheme } from "./layout/theme.tsx";
export type { Search, SearchItem } from "./search/search-box.tsx";
export { compactNumber, compactPercent } from "./text/compact.ts";
export { errorText } from "./text/error-text.ts";
export { shownCount } from "./text/shown-count.ts";
export { shownAge, shownClock, shownDay, shownDuration, shownMoment } from "./text/shown-time.ts";

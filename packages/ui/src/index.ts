/** The components shared by Holdfast's console and Slipway's dashboard. Their styles are in `styles.css`. For browsers only. */
export { ChartGroup, ChartPlaceholders } from "./charts/chart-group.tsx";
export { failureRateColor, type ChartLine, type ChartMarker, type ChartSpec } from "./charts/chart-spec.ts";
export {
  estimatedCounts,
  toRates,
  chooseRateUnit,
  toRatios,
  sumValues,
  bucketPoints,
  type Intervals,
  type IntervalValues,
} from "./charts/intervals.ts";
export { Sparkline } from "./charts/sparkline.tsx";
export {
  rangeLengthMs,
  RANGE_PRESETS,
  rangeToQuery,
  refreshIntervalMs,
  parseTimeRange,
  TimeRangePicker,
  ZoomBar,
  type TimeRange,
} from "./charts/time-range.tsx";
export { CopyableCommand, CopyButton } from "./components/copy-button.tsx";
export { Dialog, DismissButton } from "./components/dialog.tsx";
export { EmptyState } from "./components/empty-state.tsx";
export { DetailList, type DetailRow } from "./components/detail-list.tsx";
export { fieldValue, Form, TextInput, VERBATIM_TEXT_PROPS } from "./components/form.tsx";
export { Icon } from "./components/icon.tsx";
export { isComposing } from "./components/input-events.ts";
export { MessageText, TextLink, UserText } from "./components/user-text.tsx";
export { ConfirmDialog, useConfirmation } from "./components/confirm-dialog.tsx";
export { REASON_FIELD, ReasonField } from "./components/reason-field.tsx";
export { Section } from "./components/section.tsx";
export { Badge, StatusIcon, type StatusIconName, type BadgeState } from "./components/status-badge.tsx";
export { Tabs, type Tab } from "./components/tabs.tsx";
export {
  Timeline,
  TimelineTrack,
  type BarFill,
  type TimeScale,
  type TimelineSpan,
} from "./charts/timeline.tsx";
export {
  renderPage,
  type NavigationCount,
  type NavigationEntry,
  type PageEntry,
} from "./layout/navigation.tsx";
export { goTo, linkTo, parseRoute, toQueryString, useRoute, type Route } from "./browser/route.ts";
export { BASE_URL, defineSession } from "./browser/session.ts";
export { PageLayout, type EquivalentCommand, type PageLayoutProps } from "./layout/page-layout.tsx";
export { AppShell } from "./layout/app-shell.tsx";
export { SignIn } from "./layout/sign-in.tsx";
export { applyTheme } from "./browser/theme.tsx";
export type { SearchSource, SearchItem } from "./layout/search-box.tsx";
export { compactNumber, compactPercent } from "./text/compact-number.ts";
export { errorText } from "./text/error-text.ts";
export { formatCount } from "./text/format-count.ts";
export { formatAge, formatClock, formatDay, formatElapsed, formatTime } from "./text/format-time.ts";

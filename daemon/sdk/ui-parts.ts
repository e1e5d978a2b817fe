/** The web UI's components that display data. */
export { Age, ago, Clock } from '../ui/parts/age.tsx';
export { Connections } from '../ui/parts/connections.tsx';
export { Diff } from '../ui/parts/diff.tsx';
export { Choice, choicesOf, Filter, filtered, NameChoice } from '../ui/parts/filters.tsx';
export { ButtonLink, NameLink, ServiceLinks } from '../ui/parts/links.tsx';
export {
  Card,
  DataTable,
  Empty,
  ListTable,
  PageHead,
  PageOrCard,
  Row,
  Table,
  withNote,
} from '../ui/parts/page.tsx';
export {
  Badge,
  MessageText,
  Paragraph,
  Paragraphs,
  Problem,
  Reason,
  StatusIcon,
  Warning,
  Warnings,
} from '../ui/parts/status.tsx';
export { statusLabel, type Tone } from '../ui/parts/tone.ts';

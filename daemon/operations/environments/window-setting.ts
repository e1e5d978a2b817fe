/** Parses the value of a setting that is a time window. */
import {
  formatWindows,
  parseWindows,
  unknownZoneMessage,
  zonesOf,
} from '../../../crdt/window-text.ts';
import { invalid } from '../../errors.ts';
import { isTimeZone } from '../../time-zones.ts';

/** Parses and normalizes a window. Returns null for 'off'. */
export function parseWindowSetting(text: string): string | null {
  if (text === 'off') return null;
  const spans = parseWindows(text);
  const unknownZone = zonesOf(text).find((zone) => !isTimeZone(zone));
  if ('fault' in spans) throw invalid(`window ${spans.fault}; use 'off' for no window`);
  if (unknownZone !== undefined) throw invalid(unknownZoneMessage(unknownZone));
  return formatWindows(spans);
}

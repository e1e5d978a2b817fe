/** The stored form of a line: the JSON array `[time, boot, level, source, service, text]`. No side effects. */
import { logLevels, type LogSeries, type WrittenLine } from '../service.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

export type StoredLine = Omit<WrittenLine, 'series'>;

export const lineBytesMax = 16 << 10;
/** Times have at most 13 digits, so that they sort as padded text. */
export const timeMsMax = 9_999_999_999_998;

export function encodeLine({ atMs, boot, level, source, service = '', text }: StoredLine): string {
  return `${JSON.stringify([atMs, boot, level, source, service, text])}\n`;
}

/** Returns null if the line is damaged or is a checkpoint. */
export function decodeLine(json: string): StoredLine | null {
  const fields = jsonOrNull(json);
  if (!Array.isArray(fields)) return null;
  const [atMs, boot, word, source, service, text] = fields as unknown[];
  const level = logLevels.find((one) => one === word);
  if (!isTime(atMs) || level === undefined || typeof boot !== 'string') return null;
  if (typeof source !== 'string' || typeof service !== 'string' || typeof text !== 'string')
    return null;
  return { atMs, boot, level, source, text, ...(service === '' ? {} : { service }) };
}

export function isTime(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= timeMsMax;
}

export function truncate(text: string): string {
  if (text.length * 3 <= lineBytesMax || Buffer.byteLength(text) <= lineBytesMax) return text;
  const bytes = Buffer.from(text).subarray(0, lineBytesMax - 3);
  return `${new TextDecoder().decode(bytes, { stream: true })}…`;
}

export function isForAdmins(series: LogSeries, source: string): boolean {
  return series === 'system' && /^(task|check)\//.test(source);
}

import { describe, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { formatWindows, parseWindows } from '../../../crdt/window-text.ts';
import { isOpen, waitsUntilMs } from '../../../daemon/plan/schedule/windows.ts';
import { isTimeZone, zoneOffset } from '../../../daemon/base/time-zones.ts';

const at = (iso: string) => ({ wallMs: Date.parse(iso), offsetOf: zoneOffset });
const opens = (window: string, iso: string): string =>
  new Date(waitsUntilMs({ window }, {}, at(iso)) ?? at(iso).wallMs).toISOString().slice(0, 16);

/** Checks every minute, and returns the UTC times at which the window opens and closes. */
function openTimes(window: string, fromIso: string, hours: number): readonly string[] {
  const fromMs = Date.parse(fromIso);
  const times: string[] = [];
  let was = false;
  for (let minute = 0; minute <= hours * 60; minute++) {
    const wallMs = fromMs + minute * 60_000;
    const is = isOpen(window, { wallMs, offsetOf: zoneOffset });
    if (is !== was) times.push(new Date(wallMs).toISOString().slice(11, 16));
    was = is;
  }
  return times;
}

describe('window syntax', () => {
  test.each([
    ['Sun 02:00-05:00 Europe/Berlin', 'Sun 02:00-05:00 Europe/Berlin'],
    ['sunday 2:00 - 5:00', 'Sun 02:00-05:00'],
    ['Fri-Mon 22:00-06:00', 'Sun,Mon,Fri,Sat 22:00-06:00'],
    ['Sat, Sun 00:00-24:00;wed 03:00-04:00 UTC;', 'Sun,Sat 00:00-24:00; Wed 03:00-04:00'],
    ['02:00-05:00 Asia/Kolkata', '02:00-05:00 Asia/Kolkata'],
  ])('normalizes %s', (text, canonical) => {
    const spans = parseWindows(text);
    if ('fault' in spans) throw new Error(spans.fault);
    expect(formatWindows(spans)).toBe(canonical);
    expect(parseWindows(canonical)).toEqual(spans);
  });

  test.each([
    ['', 'such as'],
    ['Sun', 'such as'],
    ['Sun 02:00', 'such as'],
    ['Sun 02:00-05:00 Europe/Berlin now', 'such as'],
    ['Son 02:00-05:00', 'has invalid days'],
    ['Sun 02:00-25:00', 'has an invalid time'],
    ['Sun 24:00-02:00', 'has an invalid time'],
    ['Sun 02:60-03:00', 'has an invalid time'],
    ['Sun 02:00-02:00', 'for the whole day'],
    ['Sun 02:00-05:00 ../etc', 'zone'],
    [Array.from({ length: 17 }, () => '02:00-03:00').join(';'), 'more than 16'],
  ])('rejects %s', (text, words) => {
    expect(parseWindows(text)).toEqual({ fault: expect.stringContaining(words) as string });
  });
});

describe('a maintenance window', () => {
  test('is open from its start to its end in its own time zone', () => {
    const window = 'Sun 02:00-05:00 Europe/Berlin';
    expect(openTimes(window, '2026-12-20T00:00:00Z', 24)).toEqual(['01:00', '04:00']);
    expect(openTimes(window, '2026-07-19T00:00:00Z', 24)).toEqual(['00:00', '03:00']);
    expect(openTimes(window, '2026-12-21T00:00:00Z', 5 * 24)).toEqual([]);
    expect(opens(window, '2026-12-20T04:00:00Z')).toBe('2026-12-27T01:00');
    expect(opens(window, '2026-12-20T02:30:00Z')).toBe('2026-12-20T02:30');
  });

  test('can span midnight, and belongs to the day on which it starts', () => {
    expect(openTimes('Sat 22:00-06:00', '2026-12-19T12:00:00Z', 48)).toEqual(['22:00', '06:00']);
    expect(opens('Sat 22:00-06:00', '2026-12-20T06:00:00Z')).toBe('2026-12-26T22:00');
  });

  test('can have several parts', () => {
    const window = 'Sat,Sun 01:00-02:00; 03:00-04:00';
    expect(openTimes(window, '2026-12-18T00:00:00Z', 48)).toEqual([
      '03:00',
      '04:00',
      '01:00',
      '02:00',
      '03:00',
      '04:00',
    ]);
  });

  test('that a daylight saving change skips opens right after the change', () => {
    // Clocks in Berlin go from 02:00 to 03:00 at 01:00 UTC.
    const day = '2026-03-29T00:00:00Z';
    expect(openTimes('Sun 02:00-03:00 Europe/Berlin', day, 12)).toEqual(['01:00', '02:00']);
    expect(openTimes('Sun 02:15-02:45 Europe/Berlin', day, 12)).toEqual(['01:00', '01:30']);
    expect(openTimes('Sun 02:30-05:00 Europe/Berlin', day, 12)).toEqual(['01:00', '03:00']);
  });

  test('that a daylight saving change repeats opens only once', () => {
    // Clocks in Berlin go from 03:00 back to 02:00 at 01:00 UTC.
    const day = '2026-10-24T23:00:00Z';
    expect(openTimes('Sun 02:15-02:45 Europe/Berlin', day, 12)).toEqual(['00:15', '00:45']);
    expect(openTimes('Sun 02:00-05:00 Europe/Berlin', day, 12)).toEqual(['00:00', '04:00']);
  });

  test('uses the weekday of its own time zone, even if that is a day ahead of UTC', () => {
    expect(opens('Mon 00:30-01:00 Pacific/Kiritimati', '2026-12-20T00:00:00Z')).toBe(
      '2026-12-20T10:30',
    );
  });
});

test('steps wait for the window of their service, or for that of the environment if it has none', () => {
  const now = at('2026-12-22T12:00:00Z');
  const window = '03:00-04:00';
  expect(waitsUntilMs({}, {}, now)).toBeNull();
  expect(waitsUntilMs({}, { window }, now)).toBe(Date.parse('2026-12-23T03:00:00Z'));
  expect(waitsUntilMs({ window: '12:00-13:00' }, { window }, now)).toBeNull();
  expect(waitsUntilMs({ window }, { window: '12:00-13:00' }, now)).not.toBeNull();
});

describe('a window in a file', () => {
  const read = (window: string) =>
    parseDesiredFile(
      `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n  site:\n    role: web\n    image: x\n    window: ${window}\n`,
      'site.yaml',
      { services: new Map(), isTimeZone },
    );

  test.each(['Sat,Sun 1:00-2:00; 03:00-04:00', '[ "Sat,Sun 1:00-2:00", "03:00-04:00" ]'])(
    'can be a string or a list: %s',
    (window) => {
      expect(read(window)).toMatchObject({
        ok: { services: [{ window: 'Sun,Sat 01:00-02:00; 03:00-04:00' }] },
      });
    },
  );

  test('is rejected with its line number if the time zone does not exist', () => {
    expect(read('02:00-05:00 Europe/Berlim')).toMatchObject({
      errors: [
        { line: 7, message: expect.stringContaining('unknown time zone Europe/Berlim') as string },
      ],
    });
  });
});

test.each(['BST', 'AST', 'ist', 'EST', 'CET', 'CEST'])(
  'rejects the time zone abbreviation %s',
  (zone) => {
    const fields = [
      `window: 02:00-05:00 ${zone}`,
      `run: '@daily'\n    timeZone: ${zone}`,
      `run: CRON_TZ=${zone} 0 3 * * *`,
    ];
    for (const field of fields) {
      const text = `apiVersion: trellis/v1\nservices:\n  site:\n    role: web\n    image: x\n    ${field}\n`;
      const read = parseDesiredFile(text, 'site.yaml', { services: new Map(), isTimeZone });
      expect(JSON.stringify(read)).toContain(`abbreviation ${zone} is ambiguous`);
    }
  },
);

test('a stored abbreviation keeps its offset, and short names of real zones are accepted', () => {
  expect(zoneOffset('BST', Date.UTC(2026, 0, 1))).toBe(6 * 3_600_000);
  expect(['GMT', 'utc', 'Japan', 'Egypt', 'Cuba', 'EST5EDT'].every(isTimeZone)).toBe(true);
});

test('recognizes unknown time zones', () => {
  expect(['UTC', 'Europe/Berlin', 'America/Argentina/Salta'].every(isTimeZone)).toBe(true);
  expect(isTimeZone('Europe/Berlim')).toBe(false);
});

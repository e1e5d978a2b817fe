import { stripVTControlCharacters } from 'node:util';
import { expect, test } from 'vitest';
import { formatTable } from '../../../daemon/commands/layout.ts';
import { instanceTable, shortPorts } from '../../../daemon/commands/views/parts.ts';
import type { InstanceRow } from '../../../daemon/answers/service.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

const on = (columns: number) => ({ ...makeStyle(true), columns });
const linesOf = (text: string) => stripVTControlCharacters(text).trimEnd().split('\n');

test('fits the instance list on an 80-column terminal by moving reasons below their rows', () => {
  const cause = 'talk-0 on h1 has ended 4 times, last with exit code 1: cannot read its settings';
  const row = {
    instance: 'talk-0',
    host: 'h1',
    condition: 'failing',
    health: 'unhealthy',
    epoch: null,
    image: `sha256:${'ab'.repeat(32)}`,
    ports: [{ name: 'http', container: 80, host: 8080, number: 20_001 }],
    since: new Date(Date.now() - 180_000).toISOString(),
    cause,
  } as Partial<InstanceRow> as InstanceRow;
  const lines = linesOf(instanceTable([row, { ...row, cause: null }], on(80)));
  expect(lines).toHaveLength(4);
  expect(
    Math.max(...lines.filter((line) => !line.startsWith(' ')).map((line) => line.length)),
  ).toBeLessThanOrEqual(80);
  expect(lines[1]).toMatch(/abababababab .* 3 min$/);
  expect(lines[2]).toBe('    has ended 4 times, last with exit code 1: cannot read its settings');
});

test('wraps long cells on a terminal without losing text', () => {
  const rows = [
    ['web', 'one two three four five six seven'],
    ['db', 'x'.repeat(40)],
  ];
  expect(linesOf(formatTable(['NAME', 'FOUND'], rows, on(26)))).toEqual([
    'NAME  FOUND',
    'web   one two three four',
    '      five six seven',
    `db    ${'x'.repeat(20)}`,
    `      ${'x'.repeat(20)}`,
  ]);
  expect(formatTable(['NAME', 'FOUND'], rows, makeStyle(false))).toContain('x'.repeat(40));
});

test('summarizes many ports by merging ranges and showing only the first few', () => {
  const port = (host: number | null, protocol?: 'udp') => ({
    name: `p${host}`,
    container: host ?? 80,
    host,
    number: 20_001,
    ...(protocol === undefined ? {} : { protocol }),
  });
  const game = Array.from({ length: 11 }, (_, i) => port(25_565 + i, 'udp'));
  expect(shortPorts([...game, port(null), port(8080)])).toBe('8080, 25565-25575/udp');
  expect(shortPorts([port(25_565), ...game])).toBe('25565, 25565-25575/udp');
  const more = [port(8080), port(8090), port(30_000), port(30_001), port(30_005)];
  expect(shortPorts([...more, ...game])).toBe('8080, 8090, 25565-25575/udp and 3 more');
  expect(shortPorts([port(null)])).toBe('');
});

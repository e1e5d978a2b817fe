/**
 * Fuzzes the parsers of Trellis with fixed seeds. Every input, however large, must produce a result or a clear error
 * within the time budget.
 */
import type { Stream } from '@libp2p/interface';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { readVariables } from '../../crdt/compose/env-text.ts';
import { replaceVariables } from '../../crdt/compose/variables.ts';
import { parseDesiredFile } from '../../crdt/file/desired-file.ts';
import { inlineBytesMax } from '../../crdt/files/model.ts';
import { readPortRange } from '../../plugins/firewall/schema/settings.ts';
import type { ClusterId } from '../../crdt/ids.ts';
import { readSchedule, splitZone } from '../../crdt/schedule/schedule.ts';
import { parseWindows } from '../../crdt/window-text.ts';
import { FrameDecoder } from '../../daemon/lease/wire/codec.ts';
import { FramedStream } from '../../daemon/net/framed-stream.ts';
import { decodeHello } from '../../daemon/net/hello.ts';
import { renderTemplate, namesIn } from '../../daemon/plan/files/liquid.ts';
import { nextTime } from '../../daemon/plan/schedule/schedule-times.ts';
import { decodeMessage } from '../../daemon/replication/wire.ts';
import { withinBudget } from '../fuzz-budget.ts';
import { testSize } from '../run/test-size.ts';
import { read, service } from '../unit/compose/project.ts';
import { parseKeys } from '../../plugins/accounts/schema/keys.ts';
import { parseCredentials } from '../../plugins/backups/credentials.ts';
import { Frames, parseSyslog } from '../../plugins/logs/syslog/format.ts';
import { parseLocation } from '../../plugins/backups/schema/location.ts';
import { parseUpstream } from '../../plugins/servers/schema.ts';
import { parseRequest } from '../../plugins/upgrade/request.ts';
import { sampleKey } from '../unit/accounts/sample-key.ts';
import { parseChangeFile } from '../../plugins/promotion/model/change-file.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { openRequest, requestCharsMax } from '../../plugins/links/request.ts';
import { parseAddress } from '../../plugins/links/operations.ts';
import { channelTypes, urlError } from '../../plugins/notifications/schema/channel-types.ts';

const frameBytesMax = 4 << 20;
const leaseFrameBytesMax = 512 << 10;
const clusterId = 'ab'.repeat(16) as ClusterId;

interface Parser {
  /** The fragments from which inputs are generated. */
  readonly pieces: readonly string[];
  readonly charsMax: number;
  /** Parses the input and returns any error messages. */
  parse(input: string): readonly string[];
  /** Inputs that used to be too slow, each given as a prefix, a repeated fragment and a suffix. */
  readonly known?: readonly (readonly [string, string, string])[];
}

const faultsOf = (result: object): string[] => ('fault' in result ? [String(result.fault)] : []);
const bytesOf = (input: string): Uint8Array => new Uint8Array(Buffer.from(input, 'latin1'));
const variablePieces = [
  '$',
  '${',
  '}',
  '{',
  'A',
  'BIG',
  '$A',
  '$BIG',
  '${A:-',
  '${B:-',
  '${B?',
  ':+',
  '$$',
  ' ',
  '\n',
];
const variables = { A: 'a', BIG: 'x'.repeat(100_000) };
const portPieces = [
  '80',
  '0',
  '1-64',
  '65535',
  '-',
  ':',
  '[',
  ']',
  '::1',
  '1.',
  '/udp',
  ' ',
  '","',
];
const cborPieces = [
  '\0',
  '\x01',
  '\x40',
  '\x60',
  '\x61a',
  '\x80',
  '\x81',
  '\xa0',
  '\xa1',
  '\x9f',
  '\xc1',
  '\xf6',
  '\xff',
  '\x9a\xff\xff\xff\xff',
  '\x9a\0\x3f\xff\xfb',
];
const longList = '\x9a\0\x3f\xff\xfb';

/** Parses a file with one object for each template, in which the quoted input replaces `$`. */
function sectionErrors(section: string, templates: readonly string[], input: string): string[] {
  const objects = templates.map(
    (one, at) => `  a${at}: { ${one.split('$').join(`"${input}"`)} }\n`,
  );
  const found = parseDesiredFile(
    `apiVersion: trellis/v1\n${section}:\n${objects.join('')}`,
    'site.yaml',
  );
  return 'errors' in found ? found.errors.map(({ message }) => message) : [];
}

const checkTemplates = [
  'command: $, run: $',
  'files: [$], except: [$]',
  'log: $, source: $, within: $',
  'url: $',
  'min: { memory: $ }, max: { diskUsed: $ }',
];
const channelTemplates = ['type: $, secret: $', 'type: mail, to: [$], from: $, after: $'];

const parsers: Readonly<Record<string, Parser>> = {
  '.env': {
    pieces: [
      ...variablePieces,
      '=',
      'A=',
      '\nA=',
      'export ',
      '"',
      "'",
      '\\',
      '#',
      '\r',
      '\t',
      '\0',
    ],
    charsMax: 1 << 20,
    parse: (input) =>
      readVariables(input, { BIG: variables.BIG }).errors.map(({ message }) => message),
    known: [
      ['A=xx\n', 'A=$A$A\n', ''],
      ['', '=\n', ''],
      ['A=', '${}', ''],
    ],
  },
  'repository locations': {
    pieces: ['s3:', 'sftp:', 'https:', '/', '//', 'a', '.', '@', ':', '22', '[', ']', '-', ' '],
    charsMax: 2_000,
    parse: (input) => faultsOf(parseLocation(input)),
  },
  'syslog streams': {
    pieces: ['<13>', '1 ', '- ', '99 ', 'Oct 11 22:14:15 ', 'a', ':', '[', ']', ' ', '\n', '\0'],
    charsMax: 65_536,
    parse: (input) => {
      for (const message of [input, ...new Frames(32_768).push(Buffer.from(input))])
        parseSyslog(message);
      return [];
    },
  },
  'S3 credentials': {
    pieces: ['AWS_ACCESS_KEY_ID', 'export ', '=', '"', "'", 'a', ' ', '\n', '#'],
    charsMax: 64 << 10,
    parse: (input) => faultsOf(parseCredentials('s3', input)),
  },
  'change files': {
    pieces: [
      'change: a\n',
      'fields:\n',
      'includes:\n',
      '  a/b: ',
      '  - ',
      '[',
      ']',
      ',',
      'null',
      '&x ',
      '*x',
      '\n',
    ],
    charsMax: 64 << 10,
    parse: (input) => {
      try {
        parseChangeFile(input, 'f');
        return [];
      } catch (error) {
        if (error instanceof ClusterError) return [error.message];
        throw error;
      }
    },
  },
  'upgrade requests': {
    pieces: ['{"builds":[', '],"hosts":[', ']}', '{}', '["h",0]', '[', ']', ',', 'null', '"a"'],
    charsMax: 64 << 10,
    parse: (input) => (parseRequest(input) === null ? ['invalid request'] : []),
  },
  'upstream servers': {
    pieces: ['a', '.', '-', ':', '[', ']', '1', '::', '192.0.2.1'],
    charsMax: 1 << 10,
    parse: (input) => (parseUpstream('mail', input) === null ? ['invalid server'] : []),
  },
  'SSH public keys': {
    pieces: [sampleKey(1), 'ssh-rsa ', 'AAAA', 'command="', '\\"', '"', ',', '=', ' ', '\n', '#'],
    charsMax: 64 << 10,
    parse: (input) => faultsOf(parseKeys(input)),
    known: [
      ['', '---- BEGIN SSH2 PUBLIC KEY ----', ''],
      ['', `${sampleKey(1)}\n`, ''],
      ['ssh-rsa ', ' ', 'A'],
    ],
  },
  interpolation: {
    pieces: variablePieces,
    charsMax: 1 << 20,
    parse: (input) => {
      const errors: string[] = [];
      replaceVariables(input, variables, { unset: () => {}, error: (text) => errors.push(text) });
      return errors;
    },
    known: [
      ['', '${B:-', '}'],
      ['', '$BIG', ''],
    ],
  },
  'interpolation in a Compose file': {
    pieces: [...variablePieces.filter((piece) => piece !== '\n'), '","'],
    charsMax: 64 << 10,
    parse: (input) => service(`command: ["${input}"]`, { variables }).errors,
    known: [['', '$BIG$BIG$BIG","', '']],
  },
  cron: {
    pieces: [
      '*',
      '* ',
      '0 ',
      '29 2 ',
      '/',
      '-',
      ',',
      '1',
      '59',
      'mon',
      'L',
      '@every ',
      '@daily',
      '1m',
      '"',
      ' ',
      'TZ=',
      '?',
    ],
    charsMax: 32_768,
    parse: (input) => {
      const found = readSchedule(splitZone(input).run);
      if ('schedule' in found) nextTime(found.schedule, 0, () => 0);
      return faultsOf(found);
    },
  },
  'maintenance windows': {
    pieces: ['Sun', 'Mon-Fri ', '02:00', '-', '24:00', ' ', ',', ';', 'UTC', '/', 'a'],
    charsMax: 2_000,
    parse: (input) => faultsOf(parseWindows(input)),
  },
  'ports in a Compose file': {
    pieces: portPieces,
    charsMax: 64 << 10,
    parse: (input) =>
      read(`services: { a: { image: a, ports: ["${input}"], expose: ["${input}"] } }`).errors,
    known: [['', '1-64","', '80']],
  },
  'ports in a Trellis file': {
    pieces: portPieces,
    charsMax: 64 << 10,
    parse: (input) => {
      readPortRange(input);
      const text = `apiVersion: trellis/v1\nservices: { a: { role: a, image: a, ports: ["${input}"] } }`;
      const found = parseDesiredFile(text, 'site.yaml');
      return 'errors' in found ? found.errors.map(({ message }) => message) : [];
    },
  },
  'checks in a Trellis file': {
    pieces: ['/', 'a', '*', ' ', "'", '|', 'http://', '@', '1', '.', '%', 'Gi', 'm'],
    charsMax: 32 << 10,
    parse: (input) => sectionErrors('checks', checkTemplates, input),
  },
  'channels in a Trellis file': {
    pieces: ['ntfy', 'a', '@', '.', '-', '<', ',', ' ', '1', 'm'],
    charsMax: 32 << 10,
    parse: (input) => sectionErrors('channels', channelTemplates, input),
  },
  'URLs of channels': {
    pieces: ['https://', 'smtp://', 'a', ':', '@', '/', '%', '?', '[', ' '],
    charsMax: 2_000,
    parse: (input) => channelTypes.flatMap((type) => urlError(type, input) ?? []),
  },
  templates: {
    pieces: [
      '{{',
      '}}',
      '{%',
      '%}',
      '{{ a }}',
      '{% raw %}',
      '{% endraw',
      '{% if a %}',
      '{% liquid ',
      '{% # ',
      'echo ',
      'a',
      '.',
      '[',
      ']',
      '(1..',
      ')',
      '|',
      ',',
      '"',
      '-',
      ' ',
      '\n',
      ' or ',
    ],
    charsMax: inlineBytesMax,
    parse: (input) => [
      ...faultsOf(namesIn(input)),
      ...faultsOf(renderTemplate(input, { a: 'a' }).content),
    ],
  },
  'peer messages': {
    pieces: cborPieces,
    charsMax: frameBytesMax,
    parse: (input) => {
      decodeHello(bytesOf(input));
      const found = decodeMessage(clusterId, bytesOf(input));
      return 'rejected' in found ? [found.rejected] : [];
    },
    known: [
      [longList, '\x40', ''],
      [longList, '\xa0', ''],
      ['', '\x81', ''],
    ],
  },
  'requests of linked clusters': {
    pieces: [...cborPieces, '\x83'],
    charsMax: requestCharsMax,
    parse: (input) =>
      openRequest(Buffer.from(bytesOf(input)).toString('base64')) === null ? ['invalid'] : [],
    known: [
      ['', '\x81', ''],
      ['\x83\x40\x40\x40', '', ''],
    ],
  },
  'addresses of links': {
    pieces: portPieces,
    charsMax: 260,
    parse: (input) => {
      try {
        parseAddress(input);
        return [];
      } catch (error) {
        return [(error as Error).message];
      }
    },
  },
  'guard protocol frames': {
    pieces: Array.from({ length: 40 }, (_, byte) => String.fromCodePoint(byte)).concat(
      '\x7f',
      '\x80',
      '\xff',
    ),
    charsMax: leaseFrameBytesMax,
    parse: (input) => {
      const found = new FrameDecoder().decode(bytesOf(input));
      return 'rejected' in found ? [found.rejected] : [];
    },
  },
  'stream framing': {
    pieces: ['\0', '\x01', '\x7f', '\x80', '\xff', '\x80\x80\x80\x02'],
    charsMax: frameBytesMax,
    parse: (input) => feed(bytesOf(input), 64 << 10),
    known: [['', '\0', '']],
  },
};

/** Feeds bytes to a stream that has no reader, until the stream pauses or aborts. */
function feed(bytes: Uint8Array, packetBytes: number): string[] {
  const errors: string[] = [];
  let receive = (_event: { data: Uint8Array }): void => {};
  const stream = {
    status: 'open',
    readStatus: 'readable',
    addEventListener: (type: string, listener: typeof receive) => {
      if (type === 'message') receive = listener;
    },
    pause: () => void (stream.readStatus = 'paused'),
    abort: ({ message }: Error) => void errors.push(message),
  };
  new FramedStream(stream as unknown as Stream, frameBytesMax);
  for (let at = 0; at < bytes.length && stream.readStatus === 'readable'; at += packetBytes)
    receive({ data: bytes.subarray(at, at + packetBytes) });
  return errors;
}

function repeated([start, piece, end]: readonly [string, string, string], chars: number): string {
  const count = Math.floor((chars - start.length - end.length) / Math.max(1, piece.length));
  return start + piece.repeat(Math.max(0, count)) + end;
}

describe.each(Object.entries(parsers))('parser for %s', (_name, parser) => {
  const { pieces, charsMax, known = [] } = parser;
  const few = (maxLength: number) =>
    fc.array(fc.constantFrom(...pieces), { maxLength }).map((all) => all.join(''));
  const check = (input: string): void => {
    const errors = withinBudget(input, () => parser.parse(input));
    const unclear =
      /^$|call stack|Invalid (string|array) length|Cannot read prop|is not a function/;
    expect(errors.find((message) => unclear.test(message))).toBeUndefined();
  };

  test('handles short inputs within the time budget', async () => {
    const numRuns = testSize({ quick: 50, full: 1_000, soak: 30_000 });
    await fc.assert(fc.property(few(12), check), { seed: 33, numRuns });
  });

  test('handles repetitive inputs of the maximum size within the time budget', async () => {
    const input = fc.tuple(few(3), few(3), few(2)).map((parts) => repeated(parts, charsMax));
    const numRuns = testSize({ quick: 2, full: 60, soak: 600 });
    await fc.assert(fc.property(fc.noBias(input), check), {
      seed: 33,
      numRuns,
      endOnFailure: true,
    });
    for (const parts of known) check(repeated(parts, charsMax));
  }, 900_000);
});

test('assembles a frame that arrives byte by byte within the time budget', () => {
  const input = repeated(['\x80\x80\x20', 'a', ''], (512 << 10) + 3);
  expect(withinBudget(input, () => feed(bytesOf(input), 1))).toEqual([]);
});

test('reports each of thousands of unset variables in a Compose file once', () => {
  const names = Array.from({ length: 30_000 }, (_, at) => `$V${at}`).join('');
  const { warnings } = withinBudget(names, () => service(`hostname: a${names}${names}`));
  expect(warnings.filter((text) => text.includes('variable V7 '))).toHaveLength(1);
});

/** Tests variable interpolation, `.env` parsing and command splitting. */
import { describe, expect, test } from 'vitest';
import { readEnvText, readVariables } from '../../../crdt/compose/env-text.ts';
import { replaceVariables } from '../../../crdt/compose/variables.ts';
import { splitWords } from '../../../crdt/compose/shell-words.ts';
import { FileErrors } from '../../../crdt/file/file-tree.ts';
import { service } from './project.ts';

function replaced(text: string) {
  const unset: string[] = [];
  const errors: string[] = [];
  const values = { A: 'a', EMPTY: '', toString_: 'x' };
  const out = replaceVariables(text, values, {
    unset: (name) => unset.push(name),
    error: (words) => errors.push(words),
  });
  return { out, unset, errors };
}

describe('variables', () => {
  test.each([
    ['$A-${A}', 'a-a'],
    ['${EMPTY:-d}${EMPTY-d}', 'd'],
    ['${NO:-x${NO:-${A}}y}', 'xay'],
    ['${A:+yes}${EMPTY:+yes}${EMPTY+set}${NO+set}', 'yesset'],
    ['${NO:-a:b/{c}}', 'a:b/{c}'],
    ['$$A $${A} $$$$', '$A ${A} $$'],
    // A password hash is left unchanged.
    ['$2a$14$1l.Io', '$2a$14$1l.Io'],
    ['${NO:-$2a$14$1l.Io}', '$2a$14$1l.Io'],
    ['100$', '100$'],
  ])('expand %s to %s', (text, out) => {
    expect(replaced(text)).toEqual({ out, unset: [], errors: [] });
  });

  test('are empty and reported if unset, and fail with their own message if required', () => {
    expect(replaced('[$NO ${toString}]')).toEqual({
      out: '[ ]',
      unset: ['NO', 'toString'],
      errors: [],
    });
    expect(replaced('${KEY:?choose a key}${EMPTY:?}').errors).toEqual([
      'KEY: choose a key',
      'EMPTY: this variable must be set',
    ]);
    expect(replaced('${A').errors).toEqual(['${ has no closing }; write $$ for a literal $']);
    expect(replaced('${2x}').errors).toHaveLength(1);
    expect(replaced('${NO:-'.repeat(40) + '}'.repeat(40)).errors).toHaveLength(1);
  });
});

describe('.env', () => {
  const read = (text: string, caller = {}, isRaw = false) => {
    const errors = new FileErrors('.env');
    const lines = readEnvText(text, caller, errors, { isRaw });
    return {
      values: Object.fromEntries(lines.map(({ name, value }) => [name, value])),
      errors: errors.sorted().map(({ line, message }) => `${line}: ${message}`),
    };
  };

  test('supports quotes, comments, escapes, multiline values and earlier variables', () => {
    const text = [
      '# a comment',
      'A=plain # not part of it',
      'export B = with#sign  ',
      "C='$A stays' # nor this",
      'D="$A, \\"quoted\\"\\n\\$A"',
      'E="first',
      'second"',
      'F=${A}/${CALLER}/${A:-x}',
      'G=',
      'H: colon',
      'CALLER',
      'NOBODY',
    ].join('\r\n');
    expect(read(text, { CALLER: 'c' })).toEqual({
      values: {
        A: 'plain',
        B: 'with#sign',
        C: '$A stays',
        D: 'plain, "quoted"\n$A',
        E: 'first\r\nsecond',
        F: 'plain/c/plain',
        G: '',
        H: 'colon',
        CALLER: 'c',
        NOBODY: null,
      },
      errors: [],
    });
  });

  test('unescapes quotes in values and keeps other backslashes in single quotes', () => {
    const text = [
      "A='Let\\'s go!' # with a comment",
      'B="{\\"hello\\": \\"json\\"}"#also one',
      "C='some\\tvalue \\\\'",
      'D="some\\tvalue \\\\ \\d"',
      "E='one",
      " it\\'s two'  ",
      'F:b=c',
    ].join('\n');
    expect(read(text)).toEqual({
      values: {
        A: "Let's go!",
        B: '{"hello": "json"}',
        C: 'some\\tvalue \\\\',
        D: 'some\tvalue \\ \\d',
        E: "one\n it's two",
        F: 'b=c',
      },
      errors: [],
    });
  });

  test('rejects text after a closing quote instead of truncating the value', () => {
    expect(read("A='a'b\nB=\"x\" y # z\nC='C:\\'\nD='e'").errors).toEqual([
      `1: A: unexpected text after the closing quote; escape a quote inside the value as \\'`,
      `2: B: unexpected text after the closing quote; escape a quote inside the value as \\"`,
      `4: C: unexpected text after the closing quote of the value that starts on line 3; escape a quote inside the value as \\'`,
    ]);
  });

  test("gives the caller's variables precedence and keeps raw values unchanged", () => {
    expect(read('A=1\nB=$A', { A: '2' }).values).toEqual({ A: '1', B: '2' });
    expect(read('A="$X" # y', {}, true).values).toEqual({ A: '"$X" # y' });
  });

  test('warns with the line number when a value refers to an unset variable', () => {
    const text = 'SET=1\nA=pa$word\nB="ab$cd ${SET}\n$ef"\nC=\'pa$word\'\nD=a$$b${X:-}\nE=$2a$10$x';
    const lines = readEnvText(text, {}, new FileErrors('.env'));
    expect(lines.map(({ name, line, unset }) => [name, line, ...unset])).toEqual([
      ['SET', 1],
      ['A', 2, 'word'],
      ['B', 3, 'cd', 'ef'],
      ['C', 5],
      ['D', 6],
      ['E', 7, 'x'],
    ]);
    const made = readVariables(text, { A: 'of the caller' });
    const [first, ...others] = made.warnings;
    expect(first).toMatchObject({
      file: '.env',
      line: 3,
      message:
        'B: variable cd is not set and defaults to an empty string; put the value in single quotes to keep a literal $',
    });
    expect(others).toHaveLength(2);
  });

  test('reports the number of each invalid line', () => {
    expect(read('A=1\nwhat is this\nB="open').errors).toEqual([
      '2: the line is not NAME=value',
      '3: B: the quote is not closed',
    ]);
  });
});

test('splits a command using shell quoting rules without running a shell', () => {
  expect(splitWords(`sh -c 'a  "b" $c' "d\\"e \\n" f\\ g ''`)).toEqual([
    'sh',
    '-c',
    'a  "b" $c',
    'd"e \\n',
    'f g',
    '',
  ]);
  expect(splitWords('  ')).toEqual([]);
  expect(splitWords("it's")).toBeNull();
});

test.each([
  ['mem_limit: "512 MB "', { resources: { memory: '512Mi' } }],
  ['shm_size: " 64m"', { shmSize: 64 << 20 }],
  ['init: y', { init: true }],
  ['ports: [8080: 80]', { ports: [{ container: 80, host: 8080 }] }],
  ['ports: ["53:53/UDP "]', { ports: [{ container: 53, protocol: 'udp' }] }],
])('reads %s as intended', (fields, expected) => {
  expect(service(fields)).toMatchObject({ errors: [], a: expected });
});

test.each([
  ['cpus: half', 'services.a.cpus must be a number such as 0.5, not half'],
  ['logging: { options: { max-size: ten } }', "max-size must be a size such as '10m', not ten"],
  ['logging: { options: { max-file: x } }', 'max-file must be a number, not x'],
])('rejects %s with a specific message', (fields, words) => {
  expect(service(fields).errors).toEqual([expect.stringContaining(words)]);
});

import { describe, expect, test } from 'vitest';
import { pastedForm, pastedIntoFile, pastedVariables } from '../../../daemon/ui/add/pasted.ts';

describe('pasting into the new-service form', () => {
  test('fills in the fields from a complete `docker run` command', () => {
    const line = `docker run -d --name Shop_Web -p 8080:80 -e "GREETING=Good day" -e 'PRICE=5$' \\
      -v data:/var/lib/shop -m 512m --restart always demo/shop:3 serve --loud "all of it"`;
    expect(pastedForm(line)).toEqual({
      fields: {
        name: 'shop-web',
        image: 'demo/shop:3',
        port: '8080:80',
        env: 'GREETING=Good day\nPRICE=5$',
        data: '/var/lib/shop',
        memory: '512m',
        command: "serve --loud 'all of it'",
      },
      notes: [],
    });
  });

  test('fills in the fields from `docker run` flags alone', () => {
    expect(pastedForm('-e A=1 --env B=2 --name shop')?.fields).toEqual({
      name: 'shop',
      env: 'A=1\nB=2',
    });
  });

  test('warns about flags that have no form field', () => {
    const { notes } = pastedForm('docker run -v /etc/app:/etc/app --cap-add NET_ADMIN a') ?? {};
    expect(notes).toEqual([
      '`cap_add` is not supported by this form; use “Compose file” instead',
      '`/etc/app:/etc/app` is not supported by this form; use “Compose file” instead',
    ]);
    expect(pastedForm('docker run a; docker run b')?.notes).toHaveLength(1);
  });

  test.each(['site', 'nginx:1.29', '- A=1', 'A=-e', '--', '-1'])(
    'leaves %j as plain text',
    (text) => {
      expect(pastedForm(text)).toBeNull();
    },
  );
});

describe('pasting Compose environment variables', () => {
  test.each([
    ['environment:\n      - A=1\n      - "B=two words"\n      - C', ['A=1', 'B=two words', 'C=']],
    ['- A=1 # the first\n    - B=$$5', ['A=1', 'B=$5']],
    [`A: 1\n  B: "say \\"hi\\""\n  C: 'it''s'\n  D:`, ['A=1', 'B=say "hi"', "C=it's", 'D=']],
  ])('parses %j', (text, lines) => {
    expect(pastedVariables(text)?.lines).toEqual(lines);
  });

  test.each(['A=1\nB=2', 'some words', '- two words', 'environment:', ''])('ignores %j', (text) => {
    expect(pastedVariables(text)).toBeNull();
  });
});

test('converts variables that are pasted into the service editor to its `env` syntax', () => {
  const before = 'services:\n  site:\n    ';
  expect(pastedIntoFile('environment:\n  - A=1\n  - B=x: y', before)).toBe(
    'env:\n      A: "1"\n      B: "x: y"',
  );
  expect(pastedIntoFile('-e A=1 -e B=2', before)).toBe('A: "1"\n    B: "2"');
  expect(pastedIntoFile('A: 1\nB: 2', before)).toBeNull();
  expect(pastedIntoFile('- A=1', `${before}command: `)).toBeNull();
});

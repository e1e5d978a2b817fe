import { expect, test } from 'vitest';
import { readCompose, type ComposeInput } from '../../../crdt/compose/read.ts';

const entries = {
  LITERAL: 'a$$HOST',
  DEFAULTED: '${UNSET:-info}',
  SUBSTITUTED: 'http://${HOST}/',
  ONLY_SECRET: 'postgres://shop:${DB_PASSWORD}@db',
  MIXED: 'postgres://shop:${DB_PASSWORD}@$HOST',
};
const asMap = { ...entries, HOST: null };
const asList = [...Object.entries(entries).map((pair) => pair.join('=')), 'HOST'];

test.each([
  ['a map', asMap, undefined],
  ['a list', asList, undefined],
  ['a list that is merged with an override file', asList, { MORE: '1' }],
])('the variables from outside the Compose file are found in %s', (_, environment, override) => {
  const fileOf = (web: object) => ({
    text: JSON.stringify({ services: { web } }),
    fileName: 'compose.yaml',
  });
  const text = (path: string) =>
    path.endsWith('web.env') ? 'FROM_FILE=1\nAPI_TOKEN=abcdefgh123\n' : null;
  const read = readCompose({
    ...fileOf({ image: 'demo/web', environment, env_file: 'web.env' }),
    more: override === undefined ? [] : [fileOf({ environment: override })],
    directory: 'shop',
    variables: { HOST: 'staging', DB_PASSWORD: 'hunter2222' },
    profiles: [],
    role: 'main',
    mayMove: true,
    secrets: { secret: [], plain: [], stored: {} },
    files: { text } as ComposeInput['files'],
  });
  expect(read).toMatchObject({
    ok: { localVariables: { 'shop-web': ['FROM_FILE', 'HOST', 'MIXED', 'SUBSTITUTED'] } },
  });
});

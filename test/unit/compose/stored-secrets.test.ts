/** Tests which parts of a Compose project become stored secrets, and that containers get the same text as before. */
import { describe, expect, test } from 'vitest';
import { isSecretName, replacePasswords } from '../../../crdt/compose/secrets/guess.ts';
import type { SecretOptions } from '../../../crdt/compose/secrets/project-secrets.ts';
import { renderTemplate } from '../../../crdt/file/templates.ts';
import { exportedAgain, read, type Beside } from './project.ts';

interface Given extends Partial<SecretOptions> {
  readonly variables?: Record<string, string>;
  readonly beside?: Beside;
}

function convert(
  fields: string,
  { variables = {}, beside = {}, ...options }: Given = {},
  top = '',
) {
  const text = `name: shop\nservices:\n  db: { image: demo/db:1, ${fields} }\n${top}`;
  const secrets = { secret: [], plain: [], stored: {}, ...options };
  const made = read(text, { variables, beside, secrets });
  const before = read(text, { variables, beside }).services['shop-db'];
  return { ...made, db: made.services['shop-db'] ?? {}, before };
}

describe('a guess', () => {
  test.each(
    'POSTGRES_PASSWORD PGPASSWORD db.pass apiKey APP_KEY SECRET_KEY_BASE AWS_SECRET_ACCESS_KEY MYSQL_PWD GITHUB_TOKEN NEO4J_AUTH SENTRY_DSN ADMIN_PASSWORD_HASH PASSWORD_DB USER_PASSWORD2 SECRETS_email_password'.split(
      ' ',
    ),
  )('takes %s for a secret', (name) => expect(isSecretName(name)).toBe(true));

  test.each(
    'PASSWORD_MIN_LENGTH AUTH_ENABLED DB_PASSWORD_FILE TOKEN_URL MAX_TOKENS PWD OLDPWD SSH_AUTH_SOCK KEYCLOAK_ADMIN AWS_ACCESS_KEY_ID JWT_PUBLIC_KEY PROXY_PASS CACHE_BYPASS MONKEY COOKIE_DOMAIN PRIVATE_IP TOKEN_EXPIRY'.split(
      ' ',
    ),
  )('leaves %s readable', (name) => expect(isSecretName(name)).toBe(false));

  test.each([
    ['postgres://u:p@ss@db:5432/shop', 'postgres://u:*@db:5432/shop'],
    ['redis://:a/b+c=@cache', 'redis://:*@cache'],
    ['amqp://a:one@h1,amqp://b:two@h2', 'amqp://a:*@h1,amqp://b:*@h2'],
    ['Server=db;Password=one;Pooling=true', 'Server=db;Password=*;Pooling=true'],
    ['$2a$12$R9h/cIPz0gi.URNNX3kh2OPST9/PgBkqquzi.Ss7KIUgO2t0jWMUW', '*'],
    ['anna:$apr1$H6uskkkW$IgXLP6ewTrSuBkTrqE8wj/', 'anna:*'],
    ['$argon2id$v=19$m=65536,t=3,p=4$c29tZXNhbHQ$RdescudvJCsgt3ub+b+dWRWJTmaaJObG', '*'],
    ['echo $1$2$THE_NAME_OF_A_LONG_VARIABLE', 'echo $1$2$THE_NAME_OF_A_LONG_VARIABLE'],
    ['http://web:8080/users/@anna', 'http://web:8080/users/@anna'],
    ['mysql --password=$ROOT_PASSWORD', 'mysql --password=$ROOT_PASSWORD'],
  ])('finds the passwords in %s', (text, hidden) =>
    expect(replacePasswords(text, () => '*')).toBe(hidden),
  );

  test('takes a password hash for a secret, whatever its name', () => {
    const variables = {
      ADMIN_HASH: '$2a$12$R9h/cIPz0gi.URNNX3kh2OPST9/PgBkqquzi.Ss7KIUgO2t0jWMUW',
    };
    const { secrets } = convert('environment: [ADMIN_HASH]', { variables });
    expect(secrets).toEqual({ 'shop.ADMIN_HASH': variables.ADMIN_HASH });
  });

  test('leaves empty values, switches and paths readable', () => {
    const env = `{ A_PASSWORD: '', ALLOW_EMPTY_PASSWORD: 'yes', TLS_KEY: /etc/tls/key.pem, B_TOKEN: '$NONE' }`;
    const { db, before, secrets } = convert(`environment: ${env}`, { variables: { NONE: '' } });
    expect([db, secrets]).toEqual([before, {}]);
  });
});

describe('a secret variable', () => {
  const uses = `environment: { POSTGRES_USER: postgres, POSTGRES_PASSWORD: $DB_PASSWORD, URL: 'pg://u:\${DB_PASSWORD}@db/{{x}}' },
    command: 'serve --auth \${DB_PASSWORD} --quiet', healthcheck: { test: 'ping -a $DB_PASSWORD' }`;

  test('is referred to exactly where the file uses it, even if its value is a common word', () => {
    const variables = { DB_PASSWORD: 'postgres', UNUSED_TOKEN: 'unused' };
    const { db, secrets, warnings } = convert(uses, { variables });
    const reference = '{{secret.shop.DB_PASSWORD}}';
    expect(db).toMatchObject({
      env: {
        POSTGRES_USER: 'postgres',
        POSTGRES_PASSWORD: reference,
        URL: `pg://u:${reference}@db/{{braces}}x}}`,
      },
      command: ['serve', '--auth', reference, '--quiet'],
      health: { exec: ['/bin/sh', '-c', `ping -a ${reference}`] },
    });
    expect([secrets, warnings]).toEqual([{ 'shop.DB_PASSWORD': 'postgres' }, []]);
  });

  test.each(['zq1 zq2', `"zq1" 'zq2'`, 'zq1\\zq2', 'zq1;zq2', '$zq1{{zq2}}$&', 'zq1\nzq2\n'])(
    'with the value %j gives the container the same text as before',
    (value) => {
      const { db, before, secrets, warnings } = convert(uses, {
        variables: { DB_PASSWORD: value },
      });
      const rendered = (fields: Record<string, unknown> = {}): string[] =>
        [...Object.values(fields['env'] as object), ...(fields['command'] as string[])].map(
          (text: string) =>
            renderTemplate(text, (ref) => (ref.kind === 'secret' ? secrets[ref.name]! : '{{')),
        );
      expect(rendered(db)).toEqual(rendered(before));
      expect(JSON.stringify([db, warnings])).not.toContain('zq');
    },
  );

  test("is found in an included project's .env, apart from one of the same name", () => {
    const service = 'environment: [DB_PASSWORD]';
    const project = (name: string): string =>
      `services: { ${name}: { image: demo/a:1, ${service} } }`;
    const beside = {
      './a/compose.yaml': project('a'),
      './a/.env': 'DB_PASSWORD=first',
      './b/compose.yaml': project('b'),
      './b/.env': 'DB_PASSWORD=second',
    };
    const made = convert('', { beside }, 'include: [./a/compose.yaml, ./b/compose.yaml]');
    expect([made.errors, made.secrets]).toEqual([
      [],
      { 'shop.DB_PASSWORD': 'first', 'shop.DB_PASSWORD.2': 'second' },
    ]);
  });

  test('stays readable in other fields with a warning, and is masked in errors', () => {
    const variables = { API_TOKEN: 'zq-12345678' };
    const labeled = convert('labels: { a: $API_TOKEN }', { variables });
    expect(labeled.warnings).toEqual([expect.stringContaining('db.labels uses API_TOKEN')]);
    const { errors } = convert('logging: { options: { max-file: $API_TOKEN } }', { variables });
    expect(errors).toEqual([expect.stringContaining('must be a number, not ${API_TOKEN}')]);
  });

  test('makes a config that contains it a secret', () => {
    const top = 'configs: { ini: { content: "pw=$DB_PASSWORD" }, other: { content: "a=1" } }';
    const made = convert('configs: [ini, other]', { variables: { DB_PASSWORD: 'zq' } }, top);
    expect(made.secrets).toEqual({ 'shop.configs.ini': 'pw=zq' });
    expect(made.db['secrets']).toEqual([{ secret: 'shop.configs.ini', file: '/ini' }]);
    expect(Object.keys(made.db['carries'] as object)).toEqual(['/other']);
  });
});

describe('an entry of environment or env_file', () => {
  const fields = `env_file: ./app.env, environment: { URL: 'pg://u:zq1@db', LICENSE: zq2, COPY: 'x zq-1234567 y' }`;
  const beside = { './app.env': 'API_KEY=zq-1234567\nMODE=fast' };

  test('is stored under its service, and a distinctive value is also found where it was copied', () => {
    const { db, secrets } = convert(fields, { beside });
    expect(secrets).toEqual({ 'shop.db.API_KEY': 'zq-1234567', 'shop.db.URL': 'zq1' });
    expect(db['env']).toEqual({
      API_KEY: '{{secret.shop.db.API_KEY}}',
      MODE: 'fast',
      URL: 'pg://u:{{secret.shop.db.URL}}@db',
      LICENSE: 'zq2',
      COPY: 'x {{secret.shop.db.API_KEY}} y',
    });
  });

  test("follows the user's corrections", () => {
    const { secrets } = convert(fields, {
      beside,
      secret: ['LICENSE'],
      plain: ['API_KEY', 'db.URL'],
    });
    expect(secrets).toEqual({ 'shop.db.LICENSE': 'zq2' });
    const variables = { DB_PASSWORD: 'zq' };
    const plain = convert('environment: { PASSWORD: $DB_PASSWORD }', {
      variables,
      plain: ['DB_PASSWORD'],
    });
    expect(plain.db).toEqual(plain.before);
  });

  test('that is malformed is not quoted in the error', () => {
    const broken = { './app.env': 'PRIVATE_KEY=begin\nzq+/zq\nPASSWORD="a"zq' };
    const { errors } = convert(fields, { beside: broken });
    expect(errors).toHaveLength(2);
    expect(errors.join()).not.toContain('zq');
  });
});

describe('an entry of secrets', () => {
  const top = `secrets: { key: { file: ./key }, pin: { environment: PIN }, shared: { external: true, name: api-key } }`;
  const fields = `secrets: [key, shared, { source: pin, target: /etc/pin, uid: '103', mode: 0440 }]`;
  const given = { beside: { './key': '\0\u00FF\r\n' }, variables: { PIN: '1234' } };

  test('is stored with its exact bytes, target, owner and mode, and is not uploaded', () => {
    const text = `name: shop\nservices:\n  db: { image: demo/db:1, ${fields} }\n${top}`;
    const made = read(text, { ...given, secrets: { secret: [], plain: [], stored: {} } });
    expect(made.services['shop-db']?.['secrets']).toEqual([
      { secret: 'api-key', file: '/run/secrets/shared' },
      { secret: 'shop.key', file: '/run/secrets/key', mode: '0644' },
      { secret: 'shop.pin', file: '/etc/pin', owner: '103:0', mode: '0440' },
    ]);
    expect(made.secrets).toEqual({ 'shop.key': '\0\u00FF\r\n', 'shop.pin': '1234' });
    expect(made.packed).toEqual([]);
  });

  test.each([
    ['key', 'x'.repeat(65_537), 'it is larger than 64 kB'],
    ["{ source: key, target: '/etc/my key' }", 'x', 'its path must consist of'],
  ])('as %s stays an uploaded file if it cannot be a secret', (entry, content, reason) => {
    const beside = { './key': content };
    const made = convert(`secrets: [${entry}]`, { beside }, top);
    expect([made.db, made.warnings]).toEqual([made.before, [expect.stringContaining(reason)]]);
    expect(convert(`secrets: [${entry}]`, { beside, plain: ['key'] }, top).warnings).toEqual([]);
  });

  test('and variables are exported without values, in a file that converts to the same project', () => {
    const env = `environment: { PASSWORD: zq1, URL: 'pg://$$u:\${A_TOKEN}@db' }, healthcheck: { test: 'ping $A_TOKEN' }`;
    const variables = { PIN: 'zq2', A_TOKEN: 'zq3' };
    const first = convert(`${fields}, ${env}`, { ...given, variables }, top);
    const stored = Object.fromEntries(Object.keys(first.secrets).map((name) => [name, 'shop']));
    const secrets = { secret: [], plain: [], stored };
    const { file, errors, before, after } = exportedAgain(first, { secrets });
    expect([errors, after]).toEqual([[], before]);
    expect(file).not.toMatch(/zq|cannot/);
    expect(file).toContain('PASSWORD: ${DB_PASSWORD}');
    // The secrets stay declared, so `--prune` keeps them.
    expect(read(file, { secrets, variables: { A_TOKEN: 'new' } }).secrets).toEqual({
      'shop.A_TOKEN': 'new',
      'shop.db.PASSWORD': null,
      'shop.key': null,
      'shop.pin': null,
    });
  });
});

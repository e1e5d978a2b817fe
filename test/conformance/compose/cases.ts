/** Generates small Compose projects. Every name in a case includes the case's ID, so that many cases fit in one project. */
import * as fc from 'fast-check';

type Fields = Readonly<Record<string, unknown>>;

/** One Compose file of a case: the service's fields and the top-level networks. */
export interface Layer {
  readonly service: Fields;
  readonly networks?: Fields;
}

/** A generated test case. `ID` in any string or key is replaced with the case's ID. */
export interface Case {
  /** The contents of compose.yaml, followed by the override files. */
  readonly layers: readonly Layer[];
  /** Fields of a service that the first layer extends. */
  readonly extended?: Fields;
  readonly dotEnv?: string;
  readonly envFiles?: readonly string[];
}

/** Marks a value to be written to the YAML file without quotes. */
const raw = (text: string): string => `<<<${text}>>>`;

const oneOf = <const T extends readonly unknown[]>(...values: T): fc.Arbitrary<T[number]> =>
  fc.constantFrom<T[number][]>(...values);
const join = (...parts: fc.Arbitrary<string>[]): fc.Arbitrary<string> =>
  fc.tuple(...parts).map((texts) => texts.join(''));
const repeat = (
  part: fc.Arbitrary<string>,
  maxLength: number,
  between = '',
): fc.Arbitrary<string> => fc.array(part, { maxLength }).map((texts) => texts.join(between));
const list = <T>(item: fc.Arbitrary<T>): fc.Arbitrary<T[]> =>
  fc.uniqueArray(item, { minLength: 1, maxLength: 3, selector: (one) => JSON.stringify(one) });
const some = (
  fields: Record<string, fc.Arbitrary<unknown>>,
  ...requiredKeys: string[]
): fc.Arbitrary<Fields> => fc.record(fields, { requiredKeys });
const single = (service: Fields): Case => ({ layers: [{ service }] });

const variable = oneOf('SET', 'SET', 'EMPTY', 'UNSET');
const plainText = oneOf(
  'a',
  'b c',
  ':',
  '-',
  '/',
  '?',
  '+',
  '#',
  '$$',
  '{id}',
  '{"a":1}',
  '{{a}}',
  '}',
  'é',
);
const { template } = fc.letrec<{ template: string; braced: string }>((tie) => ({
  template: repeat(
    fc.oneof({ maxDepth: 2 }, plainText, oneOf('$SET/', '${SET}', '${EMPTY}'), tie('braced')),
    3,
  ),
  braced: join(oneOf('${'), variable, oneOf(':-', '-', ':+', '+'), tie('template'), oneOf('}')),
}));

const envName = oneOf('A_ID', 'B_ID', 'C_ID');
const envPiece = oneOf(
  'a',
  'x y',
  '#',
  ' #',
  '\t#',
  '=',
  ':',
  ' ',
  'ü',
  '$$',
  '${SET}',
  '${A_ID:-d}',
  '\\n',
  '\\t',
  '\\\\',
  '\\d',
  '\\0',
  '\\0101',
  '\\012',
);
const envValue = fc.oneof(
  repeat(fc.oneof(envPiece, oneOf("a'", 'a"')), 4),
  join(
    oneOf('"'),
    repeat(fc.oneof(envPiece, oneOf('\\"', "'", '\n', '\\$A')), 4),
    oneOf('"', '" # c', '"#c'),
  ),
  join(
    oneOf("'"),
    repeat(fc.oneof(envPiece, oneOf("\\'", '"', '\n', '$A')), 4),
    oneOf("'", "' # c"),
  ),
);
const envLine = fc.oneof(
  {
    weight: 6,
    arbitrary: join(
      oneOf('', '', 'export ', '  ', '\t'),
      envName,
      oneOf('=', '=', '=', ' = ', ': '),
      envValue,
    ),
  },
  oneOf('', '# comment', '  # A_ID=1', 'SET', 'UNSET', 'a.b-ID=1', '1_ID=1', 'list[0]_ID=1'),
);
const envText = fc
  .tuple(repeat(envLine, 4, '\n'), oneOf('\n', '\n', '\r\n'))
  .map(([text, end]) => `${text}\n`.replaceAll('\n', end));

const flag = oneOf(
  true,
  false,
  ...['True', 'FALSE', 'yes', 'No', 'on', 'OFF', 'y'].map(raw),
  'true',
  'False',
  '${UNSET:-TRUE}',
);
// The only booleans that Docker Compose 2.26 accepts in some fields.
const strictFlag = oneOf(true, false, raw('True'), raw('TRUE'), raw('False'));

const duration = fc.oneof(
  oneOf('0s', '1m30s', '0.5h', '1m500ms', '1s500000us', '250000000ns', '.5s'),
  join(oneOf('1', '10', '1.5', '2.25', '45'), oneOf('s', 'm')),
);
const size = fc.oneof(
  join(
    oneOf('16', '64', '10.3', '100.5'),
    oneOf('', ' '),
    oneOf('m', 'M', 'mb', 'MB', 'MiB', 'g', 'Gb'),
  ),
  oneOf(67_108_864, '67108864', '67108864b', '20000k', '0.3g'),
);

const port = fc.oneof(
  join(
    oneOf('', '', '127.0.0.1:', '0.0.0.0:', '192.0.2.5:', '[::1]:'),
    oneOf('8080:80', '8081:80', '8082:80', '9000-9002:90-92', '7000-7005:70'),
    oneOf('', '', '/tcp', '/udp'),
  ),
  oneOf(80, '81', '90-92', '53/udp', '127.0.0.1::82'),
  some(
    {
      target: oneOf(80, 443),
      published: oneOf('8443', 8444),
      protocol: oneOf('tcp', 'udp'),
      host_ip: oneOf('127.0.0.1'),
    },
    'target',
  ),
);

const target = oneOf('/a', '/b', '/c');
const mount = fc.oneof(
  target,
  join(
    oneOf('one:', 'two:', '/mnt/one:', '/mnt/two:'),
    target,
    oneOf('', ':ro', ':rw', ':ro,z', ':ro,rw', ':rw,ro'),
  ),
  join(oneOf('one:'), target, oneOf(':nocopy', ':ro,nocopy')),
  some(
    {
      type: oneOf('volume'),
      source: oneOf('one', 'two'),
      target,
      read_only: flag,
      volume: some({ nocopy: flag }),
    },
    'type',
    'source',
    'target',
  ),
  some(
    { type: oneOf('bind'), source: oneOf('/mnt/one'), target, read_only: flag },
    'type',
    'source',
    'target',
  ),
);
const mounts = fc.uniqueArray(mount, {
  maxLength: 3,
  selector: (one) => /\/[abc]\b/.exec(JSON.stringify(one))?.[0],
});

const commandPiece = oneOf(
  'a',
  '-b=c',
  ' ',
  ' ',
  '\n',
  '"d e"',
  "'f g'",
  '""',
  "''",
  '\\ ',
  '\\d',
  '"\\d"',
  "'\\d'",
  '"\\""',
  '"\\\\"',
  '"it\'s"',
  '`h i`',
  '$$(j k)',
  '"a;b"',
  '\\;',
  '#',
  '\u00A0',
  '*',
);
const command = fc.oneof(
  {
    weight: 8,
    arbitrary: join(
      oneOf('run '),
      repeat(commandPiece, 6),
      oneOf('', '', '', '', ' && b', '; b', ' 2>c', ' | d'),
    ),
  },
  list(oneOf('a b', '"c"', '$$d', '')),
);

const key = oneOf('A', 'B', 'C');
const pairs = fc.oneof(
  list(join(key, oneOf('=1', '=2', '=', '=a=b', '=${SET}'))),
  fc.dictionary(key, oneOf('3', 4, '', true, '${SET}'), { noNullPrototype: true }),
);
const other = oneOf('db', 'cache');
const condition = oneOf('service_started', 'service_healthy', 'service_completed_successfully');
const dependsOn = fc.oneof(
  list(other),
  fc.dictionary(other, some({ condition, required: strictFlag }, 'condition'), {
    noNullPrototype: true,
  }),
);
// A network named `dns` checks that it is not confused with the `dns` field, which has special merge rules.
const network = oneOf('front_ID', 'dns');
const networks = fc.oneof(
  list(network),
  fc.dictionary(network, fc.option(some({ aliases: list(oneOf('www', 'api', 'old')) })), {
    noNullPrototype: true,
  }),
  fc.record({ front_ID: some({ ipv4_address: oneOf('10.9.0.5', '10.9.0.6') }) }),
);
const healthcheck = some(
  {
    test: oneOf(
      'true || false',
      ['CMD', 'a', 'b'],
      ['CMD-SHELL', 'a b'],
      ['CMD-SHELL', 'a', 'b'],
      ['NONE'],
    ),
    interval: duration,
    timeout: duration,
    start_period: duration,
    retries: oneOf(0, 1, 5, 120),
    disable: flag,
  },
  'test',
);

const mergeable: Readonly<Record<string, fc.Arbitrary<unknown>>> = {
  command: oneOf('a b', ['c'], ['d', 'e']),
  entrypoint: oneOf('f g', ['h']),
  depends_on: dependsOn,
  devices: list(oneOf('/dev/null:/dev/a', '/dev/zero:/dev/b')).chain((all) =>
    oneOf(all, ['/dev/full:/dev/a:r'], ['/dev/null']),
  ),
  dns: fc.oneof(oneOf('192.0.2.1'), list(oneOf('192.0.2.1', '192.0.2.2'))),
  environment: pairs,
  healthcheck,
  labels: pairs,
  networks,
  ports: list(oneOf('8080:80', '8081:80', '53:53/udp', { target: 80, published: '8080' })),
  ulimits: some({
    nofile: oneOf(1_024, { soft: 10, hard: 20 }),
    nproc: oneOf(5, { soft: 1, hard: 2 }),
  }),
  user: oneOf('1', 'www'),
  volumes: mounts,
};

const topNetworks = some({ front_ID: some({ internal: flag }) });

/** Generates several Compose files that set the same two fields. */
const layered = (count: number, tags: fc.Arbitrary<string>): fc.Arbitrary<Layer[]> =>
  fc.subarray(Object.keys(mergeable), { minLength: 2, maxLength: 2 }).chain((names) => {
    const layer = (tag: fc.Arbitrary<string>): fc.Arbitrary<Layer> =>
      fc.record({
        service: fc.record(
          Object.fromEntries(
            names.map((name) => [name, fc.tuple(tag, mergeable[name]!).map(tagged)]),
          ),
        ),
        networks: topNetworks,
      });
    return fc.tuple(layer(oneOf('')), ...Array.from({ length: count - 1 }, () => layer(tags)));
  });

function tagged([tag, value]: readonly [string, unknown]): unknown {
  return tag === '' ? value : { [tag]: value };
}

export const generators: Readonly<Record<string, fc.Arbitrary<Case>>> = {
  '.env': envText.map((dotEnv) => ({
    ...single({ environment: { A: '${A_ID-none}', B: '${B_ID-none}', C: '${C_ID-none}' } }),
    dotEnv,
  })),
  env_file: fc
    .tuple(
      envText,
      oneOf('', 'D=${B_ID:-none}/${SET}\n', 'B_ID=later\n'),
      oneOf([0, 1], [0, 1, 0], [1, 0]),
      some({ C_ID: oneOf('own', null) }),
    )
    .map(([first, second, order, environment]) => ({
      ...single({ env_file: order.map((i) => `ID.${i}.env`), environment }),
      envFiles: [first, second],
    })),
  interpolation: template.map((text) => single({ environment: { A: text } })),
  'unquoted values': oneOf(
    'True',
    'FALSE',
    'yes',
    '1',
    '-5',
    '1.5',
    '1.10',
    '022',
    '1_000',
    '1e3',
    '2024-01-01',
    '1.2.3',
    '12:30',
    '0.25',
    '100000.5',
    'v1',
    '0',
    '10000000',
    '1-2',
    'null',
  ).map((text) => single({ environment: { A: raw(text) } })),
  booleans: fc
    .tuple(
      some({
        init: flag,
        read_only: flag,
        tty: flag,
        privileged: flag,
        healthcheck,
        networks: oneOf(['front_ID']),
      }),
      topNetworks,
    )
    .map(([service, top]) => ({ layers: [{ service, networks: top }] })),
  commands: some({ command, entrypoint: oneOf('', [], 'a "b c"') }, 'command').map(single),
  ports: some(
    { ports: list(port), expose: list(oneOf(80, '3000', '3001-3002', '53/udp')) },
    'ports',
  ).map(single),
  volumes: fc.record({ volumes: mounts }).map(single),
  'durations and sizes': some({
    stop_grace_period: duration,
    healthcheck,
    shm_size: size,
    mem_limit: size,
    cpus: oneOf(0.5, '1.25', 2, 0.3333),
  }).map(single),
  'depends_on and networks': some({
    depends_on: dependsOn,
    networks: fc.oneof(networks, oneOf([], {})),
  }).map(single),
  overrides: layered(3, oneOf('', '', '', '', '!override', '!reset')).map((layers) => ({ layers })),
  extends: layered(2, oneOf('')).map(([base, ...layers]) => ({ layers, extended: base!.service })),
};

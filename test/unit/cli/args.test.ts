import { describe, expect, test } from 'vitest';
import { parseArgs, parseDurationMs } from '../../../daemon/cli/args.ts';
import { dockerCommands, dockerEquivalent } from '../../../daemon/cli/docker-equivalents.ts';
import { suggest } from '../../../daemon/base/suggest.ts';
import { socketPath } from '../../../daemon/cli/socket.ts';
import { rejectForeignCommand } from '../../../daemon/cli/args.ts';
import { commands } from '../../../daemon/commands/table.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { editDistance } from '../../../crdt/text.ts';
import { findCommand } from '../../../daemon/commands/lookup.ts';

const parse = (line: string) => parseArgs(commands, line.split(' '));

function errorText(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    if (error instanceof ClusterError) return `${error.code} ${error.message}`;
    throw error;
  }
  return 'accepted';
}

describe('argument parsing', () => {
  test('accepts long, short and --name=value flags before and after positionals', () => {
    const { command, params, globals } = parse('--json role add web db --host h1 --host=h2 --wait');
    expect(command.words).toEqual(['role', 'add']);
    expect(params).toEqual({ roles: ['web', 'db'], hosts: ['h1', 'h2'], wait: true });
    expect(globals.isJson).toBe(true);
    expect(parse('role add web --host h1,h2').params).toEqual({
      roles: ['web'],
      hosts: ['h1', 'h2'],
    });
    expect(parse('apply -f x.yaml --dry-run').params).toEqual({ file: 'x.yaml', dryRun: true });
    const several = { file: 'a', moreFiles: ['b', 'c'] };
    expect(parse('apply -f a --file b -f c').params).toEqual(several);
    expect(parse('logs site -fn20').command.words).toEqual(['logs']);
  });

  test('matches the longest command name', () => {
    expect(parse('plan').command.words).toEqual(['plan']);
    expect(parse('plan apply abc').params).toEqual({ id: 'abc' });
    expect(parse('invite --role web').command.words).toEqual(['invite']);
    expect(parse('invite ls').command.words).toEqual(['invite', 'ls']);
  });

  test('passes the arguments of an exec command through unparsed', () => {
    expect(parse('exec site --host h2 -- ls -l --json').params).toEqual({
      service: 'site',
      host: 'h2',
      cmd: ['ls', '-l', '--json'],
    });
    expect(parse('exec site ls -l').params).toEqual({ service: 'site', cmd: ['ls', '-l'] });
    expect(errorText(() => parse('exec site'))).toContain('CMD is required');
  });

  test('exec accepts a user, directory and variables like `docker exec`', () => {
    const { params } = parse(
      'exec -itu www-data -w /app -e A=1 --env B=2 --env=C=3 -e HOME --env prod site -- id -u',
    );
    expect(params).toEqual({
      service: 'site',
      cmd: ['id', '-u'],
      interactive: true,
      tty: true,
      user: 'www-data',
      workdir: '/app',
      environment: { A: '1', B: '2', C: '3', HOME: null },
      env: 'prod',
    });
    expect(parse('shell site --user root').params).toEqual({ service: 'site', user: 'root' });
    expect(parse('ps --env prod').params).toEqual({ env: 'prod' });
  });

  test('accepts a list of values after a fixed argument', () => {
    expect(parse('host set h2 dc=east rack=').params).toEqual({
      host: 'h2',
      pairs: ['dc=east', 'rack='],
    });
  });

  test.each([
    [
      'hst ls',
      'USAGE unknown command `trellis hst`, did you mean `trellis host`?; see `trellis help`',
    ],
    ['host', 'a subcommand of `trellis host` is required'],
    ['host lss', 'did you mean `trellis host ls`?'],
    ['operator remove carl', 'did you mean `trellis operator rm`?'],
    ['host delete h3', 'did you mean `trellis host remove`?'],
    ['volume del x', 'did you mean `trellis volume rm`?'],
    ['plan aply x', 'did you mean `trellis plan apply`?'],
    ['status --al', 'did you mean --all?'],
    ['status extra', 'does not accept the argument "extra"'],
    ['host show h1 h2', 'does not accept the argument "h2"'],
    ['apply --file', '--file requires a value (FILE)'],
    ['apply --role a --role b', '--role can be given only once'],
    ['logs site --tail x', 'expected an integer'],
    ['apply -f a --timeout soon', 'a duration such as'],
    ['init --meta east', 'expected NAME=VALUE'],
    ['status --all=3', '--all does not take a value'],
    ['-x status', 'unknown flag -x'],
    ['-f shop apply', '-f must come after the command: `trellis apply -f …`'],
    ['--verison', 'did you mean --version?'],
    ['-v', 'did you mean --version?'],
    ['apply shop/compose.yaml', 'to pass a file, use -f: `trellis apply -f shop/compose.yaml`'],
    ['plan site.yaml', 'to pass a file, use -f: `trellis plan -f site.yaml`'],
    ['invite h2', '`trellis invite` does not accept the argument "h2"'],
    ['log web', 'did you mean `trellis logs`?'],
    ['hosts', '; use `trellis host ls`'],
    ['host list', 'did you mean `trellis host ls`?'],
    ['service describe x', 'did you mean `trellis service show`?'],
    ['service logs web', '; use `trellis logs`'],
    ['service remove web', 'did you mean `trellis service rm`?'],
    ['config set app.level -1', 'put `--` before an argument that starts with a dash'],
    ['get pods', '; use `trellis ps`'],
  ])('rejects %s with a helpful message', (line, words) => {
    expect(errorText(() => parse(line))).toContain(words);
  });

  test('suggests a valid Trellis command for each Docker Compose command', () => {
    expect(errorText(() => parse('up -d'))).toBe(
      'USAGE unknown command `trellis up`; use `trellis apply --wait`; see `trellis help`',
    );
    expect(dockerCommands).toEqual(
      expect.arrayContaining(['up', 'restart', 'stop', 'pull', 'rm', 'build']),
    );
    for (const word of dockerCommands) {
      expect(findCommand(commands, [word]), word).toBe(null);
      const lines = [...(dockerEquivalent(word) ?? '').matchAll(/`trellis ([^`>]+)/g)];
      expect(lines.length, word).toBeGreaterThan(0);
      for (const [, line = ''] of lines)
        expect(parse(line.trim()).command.words.join(' '), line).not.toBe('');
    }
  });

  test('parses durations in all supported units', () => {
    expect(['90', '500ms', '1.5s', '5m', '1h', '2d'].map(parseDurationMs)).toEqual([
      90_000, 500, 1_500, 300_000, 3_600_000, 172_800_000,
    ]);
    expect(['', 's', '-1', '1w', '1 x'].map(parseDurationMs)).toEqual([
      null,
      null,
      null,
      null,
      null,
    ]);
  });

  test('names the replacement of a command that people may expect', () => {
    expect(errorText(() => rejectForeignCommand(['--json', 'recommend']))).toContain(
      '`trellis plan advise`',
    );
    for (const command of commands) {
      expect(errorText(() => rejectForeignCommand(command.words))).toBe('accepted');
    }
  });
});

test('suggests a command only for likely typos', () => {
  expect(editDistance('hots', 'host')).toBe(1);
  expect(suggest('stauts', ['status', 'start'])).toBe('status');
  expect(suggest('xyzzy', ['status', 'start'])).toBe(null);
});

test('the CLI looks for the socket where the daemon creates it', () => {
  const user = { isRoot: false, home: '/home/ada' };
  expect(socketPath({ TRELLIS_SOCKET: '/a/s', TRELLIS_RUN: '/b' }, user)).toBe('/a/s');
  expect(socketPath({ TRELLIS_RUN: '/b' }, user)).toBe('/b/trellis.sock');
  expect(socketPath({ XDG_RUNTIME_DIR: '/run/user/7' }, user)).toBe(
    '/run/user/7/trellis/trellis.sock',
  );
  expect(socketPath({ TRELLIS_STATE: '/s' }, user)).toBe('/s/run/trellis.sock');
  expect(socketPath({}, user)).toBe('/home/ada/.local/state/trellis/run/trellis.sock');
  expect(socketPath({}, { isRoot: true, home: '/root' })).toBe('/run/trellis/trellis.sock');
});

test("a user without a daemon falls back to root's socket if they can access it", () => {
  const user = { isRoot: false, home: '/home/ada' };
  const own = '/home/ada/.local/state/trellis/run/trellis.sock';
  const root = '/run/trellis/trellis.sock';
  expect(socketPath({}, user, (socket) => socket === root)).toBe(root);
  expect(socketPath({}, user, () => true)).toBe(own);
  expect(socketPath({ TRELLIS_RUN: '/b' }, user, (socket) => socket === root)).toBe(
    '/b/trellis.sock',
  );
});

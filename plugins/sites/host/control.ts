/** Sends commands to a running haproxy: to the worker that serves requests, and to the master process that reloads it. */
import { connect } from 'node:net';
import { join } from 'node:path';

export interface Running {
  readonly pid: number;
  readonly version: string;
  /** The value of `description` in the running configuration. */
  readonly description: string;
}

export type StatRow = Readonly<Record<string, string>>;

const answerMsMax = 10_000;
const answerCharsMax = 64 << 20;
/** haproxy reads each command line into a single buffer, by default of 16 kB. */
const lineCharsMax = 8_000;

export class Control {
  readonly socket: string;
  readonly masterSocket: string;

  constructor(runDir: string) {
    this.socket = join(runDir, 'commands.sock');
    this.masterSocket = join(runDir, 'master.sock');
  }

  /** Returns details of the running haproxy, or null if it does not respond. */
  async running(): Promise<Running | null> {
    const text = await this.ask('show info').catch(() => '');
    const field = (name: string): string =>
      new RegExp(`^${name}: (.*)$`, 'm').exec(text)?.[1] ?? '';
    if (field('Pid') === '') return null;
    return {
      pid: Number(field('Pid')),
      version: field('Version'),
      description: field('description'),
    };
  }

  ask(command: string): Promise<string> {
    return exchange(this.socket, command);
  }

  /** Sends commands in order and returns their output. Most commands print nothing on success. */
  async send(commands: readonly string[]): Promise<string> {
    const answers: string[] = [];
    for (const line of inLines(commands)) answers.push(await this.ask(line));
    return answers.join('');
  }

  /** Sends commands to the old workers that still have connections after a reload. */
  async sendToOldWorkers(commands: readonly string[]): Promise<void> {
    const [, previous = ''] = (await exchange(this.masterSocket, 'show proc')).split(
      '# old workers',
    );
    for (const [, pid] of previous.matchAll(/^(\d+)\s+worker/gm))
      for (const line of inLines(commands.map((command) => `@!${pid} ${command}`)))
        await exchange(this.masterSocket, line);
  }

  /** Requests a reload without reporting the result. Use `running` to check it. */
  async reload(): Promise<void> {
    await exchange(this.masterSocket, 'reload').catch((error: NodeJS.ErrnoException) => {
      // Before haproxy 2.7, the master process re-executes itself without closing the connection cleanly.
      if (error.code !== 'ECONNRESET') throw error;
    });
  }

  /** Returns statistics rows. Each filter is an argument list for `show stat`. */
  async stats(filters: readonly string[]): Promise<readonly StatRow[]> {
    const text = await this.send(filters.map((filter) => `show stat ${filter}`));
    const lines = text.split('\n').filter((line) => line.includes(','));
    const names = cellsOf(lines.find((line) => line.startsWith('# '))?.slice(2) ?? '');
    return lines
      .filter((line) => !line.startsWith('# '))
      .map((line) => Object.fromEntries(cellsOf(line).map((cell, at) => [names[at] ?? '', cell])));
  }
}

function cellsOf(line: string): readonly string[] {
  if (!line.includes('"')) return line.split(',');
  return [...line.matchAll(/(?:"((?:[^"]|"")*)"|([^,]*)),/g)].map(
    ([, quoted, bare]) => quoted?.replaceAll('""', '"') ?? bare ?? '',
  );
}

function inLines(commands: readonly string[]): readonly string[] {
  const lines: string[] = [];
  for (const command of commands) {
    const last = lines.at(-1);
    if (last === undefined || last.length + command.length >= lineCharsMax) lines.push(command);
    else lines[lines.length - 1] = `${last};${command}`;
  }
  return lines;
}

function exchange(path: string, command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(path).setEncoding('utf8');
    let text = '';
    socket.setTimeout(answerMsMax, () =>
      socket.destroy(new Error(`haproxy did not respond within ${answerMsMax / 1_000} s`)),
    );
    socket.on('data', (part: string) => {
      text += part;
      if (text.length > answerCharsMax)
        socket.destroy(new Error('the response from haproxy is too large'));
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(text));
    socket.end(`${command}\n`);
  });
}

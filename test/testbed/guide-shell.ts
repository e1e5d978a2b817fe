/**
 * Types the commands of a guide into a terminal, in order: each line of an `sh` block, and each `$ ` line of a `console`
 * block. The test does what the guide says in prose. It fails if a command fails, or if one was never run.
 */
import { appendFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster, type ClusterOptions } from './cluster.ts';
import { readBlocks, type GuideBlock } from './guide.ts';

interface Expectation {
  readonly on?: LocalHost;
  readonly exit?: number;
  /** Repeats the command until it prints this. */
  readonly until?: string | RegExp;
  /** Presses Ctrl-C once the command has printed this. */
  readonly stopAt?: string;
}

const soon = { withinMs: 45_000, everyMs: 500 };
/** The working directory, whose name becomes the name of a Compose project. */
const home = '/root/shop';
const keyboard = '/run/guide-keyboard';
const variables = '/run/guide-variables';

export class GuideShell {
  host: LocalHost;
  /** The values that stand in for the guide's examples, such as IDs and addresses. */
  readonly values: Record<string, string> = {};
  /** What to type at each prompt that contains the key. */
  readonly answers: Record<string, string | ((output: string) => string)> = { '[y/N]': 'y' };
  readonly #blocks: readonly GuideBlock[];
  readonly #remaining: string[];

  constructor(name: string, host: LocalHost) {
    this.host = host;
    this.#blocks = readBlocks(name);
    this.#remaining = this.#blocks.flatMap(({ language, text, options }) => {
      if (options.has('covered by')) return [];
      return text.match(language === 'sh' ? /.+/g : /(?<=^\$ ).+/gm) ?? [];
    });
    onTestFinished(() => expect(this.#remaining, `the rest of ${name}`).toEqual([]));
  }

  /** Returns the first code block that contains `part`. */
  block(part: string): string {
    const found = this.#blocks.find(({ text }) => text.includes(part));
    return this.#withValues(found?.text ?? expect.fail(`no block has ${part}`));
  }

  save(name: string, text: string): void {
    this.host.writeFile(`${home}/${name}`, text);
  }

  /** Runs the guide up to and including the next command that contains `part`, and returns that command's output. */
  async through(part: string, expectation: Expectation = {}): Promise<string> {
    for (;;) {
      const line = this.#remaining.shift() ?? expect.fail(`no further command has ${part}`);
      if (line.includes(part)) return await this.type(line, expectation);
      await this.type(line);
    }
  }

  /** Runs a command that the guide has only in prose, or that checks a result. */
  async type(line: string, expectation: Expectation = {}): Promise<string> {
    const { on = this.host, until, stopAt, exit = 0 } = expectation;
    const command = this.#withValues(line);
    const attempt = async () => {
      const result = await this.#inTerminal(on, command, stopAt);
      if (until === undefined || (result.code === exit && result.output.match(until)))
        return result;
      throw new Error(`${command} exited with ${result.code}:\n${result.output}`);
    };
    const { code, output } = await (until === undefined ? attempt() : eventually(attempt, soon));
    console.log(`${on.name}$ ${command}\n${output}`);
    // A soft assertion lets one run report every outdated command.
    if (stopAt === undefined) expect.soft(code, `${command}\n${output}`).toBe(exit);
    else expect.soft(output, command).toContain(stopAt);
    return output;
  }

  #withValues(text: string): string {
    return Object.entries(this.values).reduce((all, [from, to]) => all.replaceAll(from, to), text);
  }

  async #inTerminal(host: LocalHost, command: string, stopAt?: string) {
    const script = `touch ${variables}; . ${variables}; trap 'export -p >${variables}' EXIT
      mkdir -p ${home}; cd ${home}; stty cols 200 rows 50; set -a; ${command}`;
    const start = `rm -f ${keyboard}; mkfifo ${keyboard}; exec script -qefc "$0" /dev/null <>${keyboard}`;
    const env = { HOME: '/root', TERM: 'dumb', PAGER: 'cat' };
    const terminal = await host.spawn(['sh', '-c', start, script], { label: 'guide', env });
    const screen = () => stripVTControlCharacters(terminal.log()).replaceAll('\r', '');
    const press = (keys: string) => appendFileSync(host.rootPath + keyboard, keys, { flag: 'r+' });
    let code: number | null = null;
    let seen = '';
    void terminal.exited.then((exit) => (code = exit));
    const watch = () => {
      const output = screen();
      if (code !== null) return { code, output };
      if (output !== seen)
        press(stopAt && output.includes(stopAt) ? '\u0003' : this.#answer(output));
      seen = output;
      throw new Error(output);
    };
    return await eventually(watch, {
      withinMs: 120_000,
      everyMs: 50,
      what: `the end of ${command}`,
    });
  }

  #answer(output: string): string {
    const prompt = /^.*[:\]#$] $/.exec(output.split('\n').at(-1)!)?.[0];
    const [, answer] = Object.entries(this.answers).find(([key]) => prompt?.includes(key)) ?? [];
    if (answer === undefined) return '';
    return `${typeof answer === 'string' ? answer : answer(output)}\r`;
  }
}

/** Opens a guide on the first host of a new cluster, which lasts until the end of the test. */
export async function startGuide(name: string, options: ClusterOptions) {
  const cluster = await TestCluster.create({ daemonEnv: relaxedTimeouts, ...options });
  onTestFinished(() => cluster.destroy());
  // The hosts share the root of this machine, which may come from a container image.
  for (const host of cluster.bed.hosts) await host.mustExec('rm -f /.dockerenv');
  const [h1, h2, h3] = cluster.bed.hosts as [LocalHost, LocalHost, LocalHost];
  const guide = new GuideShell(name, h1);
  guide.answers['Passphrase'] = cluster.passphrase;
  return { cluster, guide, h1, h2, h3 };
}

/**
 * Converts `docker run` commands, such as those in an image's documentation, into an equivalent Compose file. Each
 * command becomes one service of the same project. Anything that cannot be converted is reported in a note.
 */
import { hasValue, runFlags, shortFlags, runSynonyms } from './run-flags.ts';
import { commandsIn, splitPair, type Command } from './shell-words.ts';
import { yamlText, unlessEmpty, type Plain } from './yaml-text.ts';

export interface Converted {
  readonly text: string;
  /** Warnings for the user. Each is one sentence without a final period. */
  readonly notes: readonly string[];
}

const charsMax = 64 << 10;
const programs = ['docker', 'podman', 'nerdctl'];

/**
 * Whether the text is a `docker run` command. The command may follow comment lines, but a YAML file that only mentions
 * it in a comment does not count.
 */
export function isDockerRun(text: string): boolean {
  if (/^(?:apiVersion|services)["']?\s*:/m.test(text)) return false;
  return /^(?:\s*#.*\n)*\s*(?:[$#>]\s+)?(?:sudo\s+)?(?:docker|podman|nerdctl)\s+(?:container\s+)?(?:run|create|network|volume|pull)\s/.test(
    text,
  );
}

export function convertDockerRun(text: string): Converted | { readonly fault: string } {
  const read = readRuns(text);
  if ('fault' in read) return read;
  const { runs, notes } = read;
  if (runs.some(({ image }) => image === ''))
    return { fault: 'The command has no image. Add the image name after the flags.' };
  return { text: composeText(runs), notes };
}

interface Runs {
  readonly runs: readonly Run[];
  readonly notes: readonly string[];
}

export function readRuns(text: string): Runs | { readonly fault: string } {
  if (text.length > charsMax)
    return { fault: `The text is longer than the ${charsMax >> 10} KB limit for commands.` };
  const commands = commandsIn(text);
  if (commands === null) return { fault: 'The command has an unclosed quote.' };
  const notes: string[] = [];
  const runs: Run[] = [];
  for (const command of commands) {
    const words = runWords(command);
    if (words !== null) runs.push(readRun(words, notes));
    else if (!isPreparation(command)) notes.push(`\`${shown(command)}\` was ignored`);
  }
  if (runs.length === 0) return { fault: 'No `docker run` command was found.' };
  return { runs, notes };
}

const shownCharsMax = 40;

function shown(command: Command): string {
  const text = command.join(' ');
  return text.length <= shownCharsMax ? text : `${text.slice(0, shownCharsMax)}…`;
}

/** Returns the arguments that follow `run`, or null for any other command. */
function runWords([program = '', ...words]: Command): Command | null {
  if (!programs.includes(program)) return null;
  const [command = '', ...rest] = words[0] === 'container' ? words.slice(1) : words;
  return command === 'run' || command === 'create' ? rest : null;
}

/** Whether a command only creates a network or volume or pulls an image. Compose does these things automatically. */
function isPreparation([program = '', group = '', subcommand = '']: Command): boolean {
  return (
    programs.includes(program) &&
    (group === 'pull' || (['network', 'volume'].includes(group) && subcommand === 'create'))
  );
}

type Fields = Record<string, Plain>;

export interface Run {
  /** The container name, or '' if the command has no `--name`. */
  name: string;
  image: string;
  readonly fields: Fields;
  readonly networks: string[];
  readonly aliases: string[];
  readonly volumes: string[];
}

function readRun(words: Command, notes: string[]): Run {
  const run: Run = { name: '', image: '', fields: {}, networks: [], aliases: [], volumes: [] };
  let at = 0;
  for (; at < words.length; at++) {
    const word = words[at] ?? '';
    if (!/^-./.test(word) || word === '--') break;
    for (const { name, value } of flagsOf(word)) {
      const known = Object.hasOwn(runFlags, name) ? runFlags[name] : undefined;
      const next = words[at + 1];
      // For an unknown flag, assume that the next argument is its value unless it starts with a dash.
      const takes =
        known === undefined ? next !== undefined && !next.startsWith('-') : hasValue(known);
      const given = value ?? (takes ? words[++at] : undefined) ?? '';
      if (known === undefined || known.as === 'lost')
        notes.push(`\`--${name}${given === '' ? '' : ` ${given}`}\` was ignored`);
      else if (known.as === 'special') readSpecial(run, name, given, notes);
      else if (known.as === 'many') append(run.fields, known.field, given);
      else if (known.as === 'flag') run.fields[known.field] = given !== 'false';
      else if (known.as === 'text') run.fields[known.field] = given;
      if (name === 'env' && !given.includes('='))
        notes.push(
          `\`-e ${given}\` takes its value from the shell environment; add the value to the file`,
        );
    }
  }
  if (words[at] === '--') at++;
  run.image = words[at] ?? '';
  const command = words.slice(at + 1);
  if (command.length > 0) run.fields['command'] = command;
  return run;
}

/**
 * Splits one argument into flags. `-dit` is three flags, and `-p80:80`, `-p=80:80` and `--publish=80:80` include their
 * value.
 */
function flagsOf(word: string): readonly { name: string; value?: string }[] {
  const [, long, value] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
  if (long !== undefined) {
    const name = runSynonyms[long] ?? long;
    return [{ name, ...(value === undefined ? {} : { value }) }];
  }
  const found: { name: string; value?: string }[] = [];
  for (let i = 1; i < word.length; i++) {
    const letter = word[i] ?? '';
    const name = shortFlags[letter] ?? letter;
    const known = runFlags[name];
    const rest = word.slice(i + 1).replace(/^=/, '');
    if (known !== undefined && hasValue(known) && rest !== '')
      return [...found, { name, value: rest }];
    found.push({ name });
  }
  return found;
}

function append(fields: Fields, field: string, value: Plain): void {
  fields[field] = [...((fields[field] ?? []) as readonly Plain[]), value];
}

function readSpecial(run: Run, name: string, value: string, notes: string[]): void {
  const { fields } = run;
  const into = (field: string, key: string, entry: Plain): void => {
    fields[field] = { ...((fields[field] ?? {}) as Record<string, Plain>), [key]: entry };
  };
  const [key, setting] = splitPair(value);
  if (name === 'name') run.name = value;
  else if (name === 'network') readNetwork(run, value, notes);
  else if (name === 'network-alias') run.aliases.push(value);
  else if (name === 'volume') addVolume(run, value);
  else if (name === 'mount') addMount(run, value);
  else if (name === 'no-healthcheck') into('healthcheck', 'disable', true);
  else if (name === 'health-cmd') into('healthcheck', 'test', value);
  else if (name.startsWith('health-'))
    into('healthcheck', name.replace('health-', '').replace('-', '_'), value);
  else if (name === 'log-driver') into('logging', 'driver', value);
  else if (name === 'log-opt') {
    const { options = {} } = (fields['logging'] ?? {}) as { options?: Record<string, Plain> };
    into('logging', 'options', { ...options, [key]: setting });
  } else if (name === 'stop-timeout') fields['stop_grace_period'] = `${value}s`;
  else if (name === 'ulimit') {
    const [soft = '', hard = soft] = setting.split(':');
    into('ulimits', key, soft === hard ? Number(soft) : { soft: Number(soft), hard: Number(hard) });
  }
}

function readNetwork(run: Run, value: string, notes: string[]): void {
  if (value === 'bridge' || value === 'default') return;
  if (value === 'host' || value === 'none' || value.startsWith('container:')) {
    run.fields['network_mode'] = value;
    return;
  }
  // Parse the long syntax, such as `name=shop,alias=db`.
  const { name = value, alias, ...others } = pairsOf(value);
  run.networks.push(name);
  if (alias !== undefined) run.aliases.push(alias);
  for (const [key, one] of Object.entries(others))
    if (value.includes('name=')) notes.push(`\`--network ${key}=${one}\` was ignored`);
}

function addVolume(run: Run, value: string): void {
  const [source = '', target] = value.split(':');
  const isNamed = target !== undefined && /^[A-Za-z0-9][\w.-]*$/.test(source);
  if (isNamed) run.volumes.push(source);
  append(run.fields, 'volumes', value);
}

/** Parses a `--mount` value, such as `type=bind,source=./conf,target=/etc/app,readonly`. */
function addMount(run: Run, value: string): void {
  const given = pairsOf(value);
  const type = given['type'] ?? 'volume';
  const source = given['source'] ?? given['src'];
  const target = given['target'] ?? given['dst'] ?? given['destination'] ?? '';
  const isReadOnly = ['readonly', 'ro'].some((word) => word in given && given[word] !== 'false');
  const size = given['tmpfs-size'];
  if (type === 'volume' && source !== undefined) run.volumes.push(source);
  append(run.fields, 'volumes', {
    type,
    source,
    target,
    read_only: isReadOnly || undefined,
    tmpfs: size === undefined ? undefined : { size },
  });
}

function pairsOf(text: string): Record<string, string> {
  return Object.fromEntries(text.split(',').map(splitPair));
}

function composeText(runs: readonly Run[]): string {
  const nameOf = (run: Run): string => run.name || imageBaseName(run.image);
  const project = plainName(runs.map(nameOf)[0] ?? '');
  const serviceName = (run: Run): string =>
    runs.length === 1 ? soleName(run, project) : nameOf(run);
  const declared = (names: readonly string[]): Plain | undefined =>
    unlessEmpty(Object.fromEntries(names.map((name) => [name, {}])));
  return yamlText({
    name: project,
    services: Object.fromEntries(runs.map((run) => [serviceName(run), serviceOf(run)])),
    volumes: declared(runs.flatMap((run) => run.volumes)),
    networks: declared(runs.flatMap((run) => run.networks)),
  });
}

/**
 * Chooses the service name for a project with a single service. The name is normally taken from the image, but is 'app'
 * if that would repeat the project name, as in `grafana-grafana`.
 */
function soleName({ image }: Run, project: string): string {
  const program = plainName(imageBaseName(image));
  return program === project || program === '' ? 'app' : program;
}

/** Returns the short name of an image, such as 'postgres' for 'registry.test:5000/library/postgres:16@sha256:…'. */
export function imageBaseName(image: string): string {
  return image.split('@')[0]?.split('/').at(-1)?.replace(/:.*$/, '') ?? '';
}

export function plainName(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[._]/g, '-')
    .replaceAll(/[^a-z0-9-]|^-+|-+$/g, '');
}

function serviceOf({ image, fields, networks, aliases }: Run): Plain {
  const { command, ...others } = fields;
  const joined =
    aliases.length === 0
      ? networks
      : Object.fromEntries(networks.map((name) => [name, { aliases }]));
  return { image, command, ...others, networks: unlessEmpty(joined) };
}

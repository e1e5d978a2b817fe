/**
 * Implements `trellis exec`, `shell` and `console`, which stream input and output and exit with the remote command's exit
 * code.
 *
 * With a TTY, the local terminal is put into raw mode so that every key reaches the command, and is always restored
 * afterwards.
 */
import type { OutputChunk, ExecAnswer } from '../../answers/wire.ts';
import { ClusterError } from '../../base/errors.ts';
import type { Run } from '../../commands/spec.ts';
import { terminalSize } from '../terminal.ts';
import type { CallParams } from '../../commands/call.ts';
import { printAnswer } from '../show.ts';
import type { DuplexCall } from '../../commands/client.ts';

const scripts: Readonly<Record<string, string>> = {
  shell: 'command -v bash >/dev/null && exec bash; exec sh',
  console: 'eval "${CONSOLE_COMMAND:?set this variable in the service, or run trellis shell}"',
};

export async function run(run: Run): Promise<number> {
  const { tty, noTty, interactive: _, cmd, environment, ...rest } = run.params;
  const script = scripts[run.command.words[0]!];
  const isShell = run.command.words[0] === 'shell';
  const canTty = run.terminal.isInTty && run.terminal.isOutTty && !run.options.isJson;
  const isTty = noTty !== true && (tty === true || canTty);
  if (isShell && !run.terminal.isInTty && tty !== true) {
    run.terminal.note(
      'note: standard input is not a terminal; the shell will read its commands from standard input',
    );
  }
  const link = await run.client.open('service/exec', {
    ...rest,
    ...(environment === undefined
      ? {}
      : { environment: withLocalValues(run, environment as VariableFlags) }),
    cmd: script === undefined ? cmd : ['/bin/sh', '-c', script],
    isTty,
    ...(isTty ? terminalSize(process.stdout) : {}),
  } as CallParams<'service/exec'>);
  const restore = attachInput(link, isTty && process.stdin.isTTY);
  try {
    return await passOutput(run, link);
  } finally {
    restore();
    link.close();
  }
}

type VariableFlags = Readonly<Record<string, string | null>>;

/**
 * Fills in variables that were given without a value from the caller's environment, and drops those that are not set
 * there.
 */
function withLocalValues(
  { terminal }: Run,
  variables: VariableFlags,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(variables).flatMap(([name, value]) => {
      const known = value ?? terminal.env[name];
      return known === undefined ? [] : [[name, known]];
    }),
  );
}

async function passOutput(run: Run, link: DuplexCall): Promise<number> {
  const kept = { stdout: new KeptOutput(), stderr: new KeptOutput() };
  for await (const line of link.lines) {
    if (line.type === 'progress') run.terminal.note(run.terminal.style.dim(line.text));
    if (line.type === 'result') return finish(run, line.data as ExecAnswer, kept);
    if (line.type !== 'data') continue;
    const { stream, bytes } = line.data as OutputChunk;
    if (run.options.isJson) kept[stream].push(Buffer.from(bytes, 'base64'));
    else await run.terminal.write(stream, Buffer.from(bytes, 'base64'));
  }
  throw new ClusterError('INTERNAL', {
    reason: 'the command finished without reporting an exit code',
  });
}

const jsonOutputCharsMax = 16 << 20;

/**
 * Collects output for `--json`. Handles characters that are split across chunks, and records whether the output was
 * truncated at the size limit.
 */
class KeptOutput {
  text = '';
  isCut = false;
  readonly #decoder = new TextDecoder();

  push(bytes: Uint8Array): void {
    const piece = this.#decoder.decode(bytes, { stream: true });
    const room = jsonOutputCharsMax - this.text.length;
    this.isCut ||= piece.length > room;
    this.text += piece.slice(0, room);
  }
}

type Kept = Readonly<Record<'stdout' | 'stderr', KeptOutput>>;

function finish(run: Run, { exitCode, host, instance }: ExecAnswer, kept: Kept): number {
  const output = { stdout: kept.stdout.text, stderr: kept.stderr.text };
  const isCut = kept.stdout.isCut || kept.stderr.isCut;
  if (run.options.isJson) printAnswer(run, { host, instance, exitCode, ...output, isCut });
  return exitCode;
}

/**
 * Forwards standard input and terminal resizes to the remote command. Returns a function that detaches and restores the
 * terminal.
 */
function attachInput(link: DuplexCall, isRaw: boolean): () => void {
  const { stdin, stdout } = process;
  const onData = (bytes: Buffer) => {
    if (link.send({ type: 'input', bytes: bytes.toString('base64') })) return;
    stdin.pause();
    void link.drained().then(() => stdin.resume());
  };
  const onEnd = () => void link.send({ type: 'end' });
  const onResize = () => void link.send({ type: 'resize', ...terminalSize(stdout) });
  if (isRaw) {
    stdin.setRawMode(true);
    stdout.on('resize', onResize);
  }
  stdin.on('data', onData);
  stdin.on('end', onEnd);
  return () => {
    stdin.off('data', onData);
    stdin.off('end', onEnd);
    stdout.off('resize', onResize);
    if (isRaw) stdin.setRawMode(false);
    stdin.pause();
    // An open pipe on stdin would keep the process alive after the remote command exits.
    stdin.unref?.();
  };
}

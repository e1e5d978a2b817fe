/** Implements `trellis operator enter`, `passwd` and `recover`, which ask for a new passphrase. */
import {
  firstLine,
  newPassphrase,
  readTextFile,
  passphraseFromFile,
  knownPassphrase,
  recoveryIn,
  readSecretInput,
} from '../passphrase.ts';
import type { Run } from '../../commands/spec.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import {
  operatorEntered,
  passphraseChanged,
  adminRecovered,
} from '../../commands/views/operators.ts';
import { callOperation, printAnswer } from '../show.ts';

export async function run(run: Run): Promise<void> {
  await { enter, passwd, recover }[run.command.words[1] as 'enter' | 'passwd' | 'recover'](run);
}

async function enter(run: Run): Promise<void> {
  const { passphraseFile, codeFile, ...params } = run.params;
  const code = (await readCode(run, codeFile)).trim();
  const passphrase = (await newPassphrase(run, passphraseFile)) ?? undefined;
  printAnswer(run, await callOperation(run, { ...params, code, passphrase }), operatorEntered);
}

async function passwd(run: Run): Promise<void> {
  const { passphraseFile: _, newPassphraseFile, ...params } = run.params;
  const passphrase = passphraseFromFile(run) ?? (await knownPassphrase(run));
  const chosen = { newPassphrase: (await newPassphrase(run, newPassphraseFile)) ?? undefined };
  printAnswer(
    run,
    await callOperation(run, { ...params, passphrase, ...chosen }),
    passphraseChanged,
  );
}

async function recover(run: Run): Promise<void> {
  const { passphraseFile, keyFile, ...params } = run.params;
  const recovery = recoveryIn(await readSecretInput(run, keyFile, 'Recovery key: '));
  const canAsk = params['check'] !== true;
  const passphrase = (await newPassphrase(run, passphraseFile, { canAsk })) ?? undefined;
  printAnswer(run, await callOperation(run, { ...params, recovery, passphrase }), adminRecovered);
}

/** Reads the enrollment code. It is never a command-line argument, because other users of the machine could read it. */
async function readCode(run: Run, file: unknown): Promise<string> {
  if (typeof file === 'string') {
    const found = firstLine(readTextFile(file).trimStart());
    if (found === '') throw invalid(`${file} does not contain an enrollment code`);
    return found;
  }
  const fromEnv = run.terminal.env['TRELLIS_CODE'];
  if (fromEnv !== undefined && fromEnv !== '') return fromEnv;
  if (run.terminal.isInTty) return run.terminal.askSecret('Enrollment code: ');
  const line = firstLine((await run.terminal.readInput()).toString('utf8').trimStart());
  if (line !== '') return line;
  const reason =
    'no enrollment code on standard input; use --code-file, or run the command in a terminal';
  throw new ClusterError('USAGE', { reason, command: 'operator enter' });
}

/** Implements `trellis totp enable`, which shows a secret and confirms it with a first code. */
import type { TotpEnabled } from '../../answers/operator.ts';
import { knownPassphrase, passphraseFromFile } from '../passphrase.ts';
import { callOperation, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { usageError } from '../../commands/lookup.ts';

export async function run(run: Run): Promise<void> {
  const { passphraseFile: _, setup, code, ...rest } = run.params;
  if ((setup === undefined) !== (code === undefined))
    throw usageError('give both --setup and --code, or neither', 'totp enable');
  const params = { ...rest, passphrase: passphraseFromFile(run) ?? (await knownPassphrase(run)) };
  const enable = async (more: object): Promise<void> =>
    printAnswer(run, await callOperation(run, { ...params, ...more }), formatEnabled);
  if (setup !== undefined) return await enable({ setup, code });
  const made = await run.client.call('totp/prepare', params);
  const finish = `run \`trellis totp enable --setup ${made.setup} --code CODE\` with your passphrase`;
  if (!run.terminal.isInTty) {
    const text = `not enabled yet: add the key ${made.secret} to your authenticator app, and ${finish}`;
    return printAnswer(run, made, () => text);
  }
  await run.terminal.write('stderr', Buffer.from(drawQrCode(made.qr)));
  run.terminal.note(`Scan this with your authenticator app, or enter the key ${made.secret}`);
  const typed = await run.terminal.ask('Code from the app: ');
  return await enable({ setup: made.setup, code: typed }).catch((error: unknown) => {
    run.terminal.note(`to try again with the same key, ${finish}`);
    throw error;
  });
}

/** Draws two rows per line, black on white whatever the terminal's colors are. */
function drawQrCode(rows: readonly string[]): string {
  const line = (row: string, below = ''): string =>
    Array.from(row, (cell, x) => ' ▀▄█'[Number(cell) + 2 * Number(below[x] ?? 0)]).join('');
  return rows
    .map((row, y) => (y % 2 === 0 ? `\u001b[30;107m${line(row, rows[y + 1])}\u001b[0m\n` : ''))
    .join('');
}

function formatEnabled({ operator, recoveryCodes }: TotpEnabled): string {
  return [
    `${operator} now needs a code to log in over HTTPS`,
    'Keep these recovery codes. Each works once instead of a code, and they are not shown again:',
    ...recoveryCodes.map((code) => `  ${code}`),
  ].join('\n');
}

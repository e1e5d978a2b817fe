/** Implements `trellis oidc set`. The client secret never appears on a command line, where other users could see it. */
import { readFileText } from '../../../daemon/cli/desired-input.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const { clientSecretFile, caFile, ...params } = run.params;
  const textOf = async (file: unknown): Promise<string | undefined> =>
    typeof file === 'string' ? (await readFileText(run, file)).text : undefined;
  const [clientSecret, ca] = [await textOf(clientSecretFile), await textOf(caFile)];
  printAnswer(run, await callOperation(run, { ...params, clientSecret, ca }));
  return 0;
}

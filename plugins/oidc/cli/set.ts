/** Implements `trellis oidc set`. The client secret never appears on a command line, where other users could see it. */
import { readFileText } from '../../../daemon/sdk/cli-files.ts';
import { callOperation, show } from '../../../daemon/sdk/cli.ts';
import type { Run } from '../../../daemon/sdk/commands.ts';

export async function run(run: Run): Promise<number> {
  const { clientSecretFile, caFile, ...params } = run.params;
  const textOf = async (file: unknown): Promise<string | undefined> =>
    typeof file === 'string' ? (await readFileText(run, file)).text : undefined;
  const [clientSecret, ca] = [await textOf(clientSecretFile), await textOf(caFile)];
  show(run, await callOperation(run, { ...params, clientSecret, ca }));
  return 0;
}
